package waiter

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/transport/wire"
)

// A successor with a copy finds its predecessor's machine after an outage, and after the cluster has forgotten the record.
func TestSuccessorFindsResultsAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t)
		earlier := newOrder(s, 1, 1)
		earlier.Job.Copy, earlier.LastMachine = &projectcopy.Copy{Project: []byte("/project")}, "box"
		s.dir.retire(*earlier)
		j := &waitingJob{Order: newOrder(s, 2, 1), server: s, turn: newTurn(nil)}
		j.ResultsFile = "results"
		writeFile(t, s.dir.path(filesDir, j.ResultsFile), earlier.Job.ID)

		cluster, back := clienttest.InMemory(), time.Now().Add(10*time.Minute)
		defer cluster.Close()
		cluster.Always(func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
			if time.Now().Before(back) {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(wire.JobList{Unknown: []string{earlier.Job.ID}}) // in memory
		})
		c, err := client.New([]string{cluster.URL}, client.WithHTTPClient(&http.Client{Transport: cluster}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		results, err := j.awaitResults(t.Context(), c)
		if err != nil || !slices.Equal(results.Machines, []string{"box"}) {
			t.Errorf("got the machines %q and the error %v, want only box", results.Machines, err)
		}
	})
}

func TestSuccessorGetsTheResultsOfEachPredecessorOrOfItsLastRetry(t *testing.T) {
	inSite(t, func(s *site) {
		s.addEnded(1, "", wire.JobDone)
		s.addEnded(2, "", wire.JobFailed)
		time.Sleep(time.Second)
		s.addEnded(3, idOf(2), wire.JobFailed)
		s.addEnded(4, idOf(3), wire.JobDone)
		s.addEnded(5, "", wire.JobFailed)
		s.addEnded(6, idOf(5), wire.JobDone)
		j := &waitingJob{Order: s.newSubmission(7, 7, nil).Orders[0], server: newTestServer(s.t)}
		for n := 1; n <= 6; n++ {
			o := newOrder(j.server, n, 1)
			o.Job.Copy = &projectcopy.Copy{Project: []byte("/project")}
			o.Values = []order.Value{{Name: "lr", Text: []byte("0.1")}, {Name: "seed", Text: []byte("2")}}
			j.server.dir.retire(*o)
		}
		j.ResultsFile = "results"
		writeFile(s.t, j.server.dir.path(filesDir, j.ResultsFile), "00000001 00000002 00000005 00000006")
		got, err := j.findResults(s.t.Context(), s.machine)
		if want := []string{idOf(1), idOf(4), idOf(6)}; err != nil || !slices.Equal(got.Machines, want) || len(got.Marks) != len(want) {
			s.t.Errorf("got the results %+v and the error %v, want one mark and the machine of each of %q", got, err, want)
		}
		first, err := s.machine.Jobs(s.t.Context(), wire.JobQuery{Jobs: []string{idOf(2)}})
		s.must(err)
		for _, mark := range got.Marks {
			if want := mark.Job != idOf(1); mark.Run.IsRetry != want {
				s.t.Errorf("job %s is a retry: got %t, want %t", mark.Job, mark.Run.IsRetry, want)
			}
			if want := "0.1 2"; mark.Run.IsRetry && mark.Run.Values != want {
				s.t.Errorf("job %s: got the values %q, want %q", mark.Job, mark.Run.Values, want)
			}
			if want := first.Jobs[0].SubmittedAt.UnixMilli(); mark.Job == idOf(4) && mark.Run.Submitted != want {
				s.t.Errorf("got the submission at %d for the second retry, want that of its first attempt, %d", mark.Run.Submitted, want)
			}
		}
	})
}

func TestSuccessorGetsItsOwnCopyOnlyIfItNeedsFilesOfAnother(t *testing.T) {
	project := projectcopy.Copy{Project: []byte(t.TempDir()), Digest: "archive"}
	reportOf := func(unchanged bool, jobs ...string) *projectcopy.Report {
		return &projectcopy.Report{Copies: []projectcopy.CopyReport{{Path: []byte("other"), Jobs: jobs, IsUnchanged: unchanged}}}
	}
	for name, c := range map[string]struct {
		change  func(*Order, *dispatch.Results)
		reports dispatch.Reports
		own     bool
	}{
		"no report":         {own: true},
		"new files":         {reports: dispatch.Reports{"box": reportOf(false, "a", "b")}, own: true},
		"no new files":      {reports: dispatch.Reports{"box": reportOf(true, "a", "b"), "far": reportOf(false, "a", "b")}},
		"a mark is missing": {reports: dispatch.Reports{"box": reportOf(true, "a")}, own: true},
		"the same copy":     {change: func(_ *Order, r *dispatch.Results) { r.Copies = []string{project.Path()} }},
		"also another copy": {change: func(_ *Order, r *dispatch.Results) { r.Copies = []string{project.Path(), ""} }, own: true},
		"another project": {change: func(_ *Order, r *dispatch.Results) {
			r.Marks = []projectcopy.Mark{{Project: []byte("/other"), Job: "a"}}
		}},
		"offered before":        {change: func(o *Order, _ *dispatch.Results) { o.Offer = new(client.Offer) }},
		"chosen before":         {change: func(o *Order, _ *dispatch.Results) { o.Job.Copy.Suffix = "-earlier" }},
		"retry in the copy":     {change: func(o *Order, _ *dispatch.Results) { o.Follows = &order.Attempt{Copy: project.ID()} }},
		"retry of another copy": {change: func(o *Order, _ *dispatch.Results) { o.Follows = &order.Attempt{Copy: "other"} }, own: true},
	} {
		s := newServer(Dir(project.Project), System{})
		synctest.Test(t, func(t *testing.T) {
			j := &waitingJob{Order: newOrder(s, 1, 1), server: s}
			j.Job.Copy = new(project)
			marks := []projectcopy.Mark{{Project: project.Project, Job: "a"}, {Project: project.Project, Job: "b"}}
			results := dispatch.Results{Marks: marks, Machines: []string{"box"}, Copies: []string{"other"}}
			if c.change != nil {
				c.change(j.Order, &results)
			}
			// Another job of the sweep is asking the machines.
			inspection := s.inspections.DoChan(fmt.Sprint(project.Path(), j.ResultsFile, j.Machines), func() (any, error) {
				time.Sleep(time.Second)
				return c.reports, nil
			})
			before := j.Job.Copy.Path()
			j.chooseCopy(t.Context(), nil, results)
			<-inspection
			if got := j.Job.Copy.Path(); (got != before) != c.own {
				t.Errorf("%s: got the copy %s for %s, want a new one: %t", name, got, before, c.own)
			}
		})
	}
}

func TestPredecessorWithoutAnOrderIsKnownByItsLog(t *testing.T) {
	project := projectcopy.Copy{Project: []byte("/project")}
	j := &waitingJob{Order: &Order{Self: dispatch.Identity{User: "ann"}}, server: newTestServer(t)}
	var got dispatch.Results
	for n, earlier := range []wire.Job{
		{User: "ann", Log: project.LogDir() + "/log", Machine: "box"},
		{User: "bob", Log: project.LogDir() + "/log", Machine: "of-bob"},
		{User: "ann", Log: "/project/log", Machine: "without-copy"},
		{User: "ann", Log: project.LogDir() + "/log", Machine: "box"},
	} {
		earlier.ID = idOf(n)
		j.addResult(&got, &earlier, projectcopy.Run{})
	}
	want := []projectcopy.Mark{{Project: project.Project, Job: idOf(0)}, {Project: project.Project, Job: idOf(3)}}
	if !reflect.DeepEqual(got.Marks, want) || !slices.Equal(got.Machines, []string{"box"}) {
		t.Errorf("got %+v, want the marks %+v on box", got, want)
	}
}

func TestOnlyTheFirstPartStoresWhereItsCopyIs(t *testing.T) {
	s := newTestServer(t)
	for continues, want := range map[string]string{"": "offered", idOf(1): "earlier"} {
		j := &waitingJob{Order: newOrder(s, 1, 1), server: s, serverCtx: t.Context()}
		j.Job.Copy, j.LastMachine = &projectcopy.Copy{Continues: continues}, "earlier"
		if err := j.offering("offered", lifecycle.OfferedJob{}); err != nil {
			t.Fatal(err)
		}
		if got := s.dir.find(idOf(1)).LastMachine; got != want {
			t.Errorf("continuing %q: got the machine %q, want %q", continues, got, want)
		}
	}
}

func TestRetryKeepsTheArchiveOfAnotherWaiter(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	o := &Order{dir: Dir(t.TempDir())}
	o.Job.Copy = &projectcopy.Copy{Digest: "archive"}
	writeFile(t, o.dir.path(filesDir, "archive"), "whole")
	if err := o.KeepArchive(); err != nil {
		t.Fatal(err)
	}
	if err := StoreArchive(o.Job.Copy, func(io.Writer) error { return io.ErrShortWrite }); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("got %v for an archive that is cut short, want %v", err, io.ErrShortWrite)
	}
	own, _ := dirs()
	if got := contentOf(t, own); string(got) != "whole" {
		t.Errorf("got the stored files %q, want only the whole archive", got)
	}
}
