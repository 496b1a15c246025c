package waiter

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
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
		s.addEnded(3, idOf(2), wire.JobFailed)
		s.addEnded(4, idOf(3), wire.JobDone)
		s.addEnded(5, "", wire.JobFailed)
		s.addEnded(6, idOf(5), wire.JobDone)
		j := &waitingJob{Order: s.newSubmission(7, 7, nil).Orders[0], server: newTestServer(s.t)}
		for n := 1; n <= 6; n++ {
			o := newOrder(j.server, n, 1)
			o.Job.Copy = &projectcopy.Copy{Project: []byte("/project")}
			s.must(j.server.dir.writeOrder(o, j.server.dir.disk.Write))
		}
		j.ResultsFile = "results"
		writeFile(s.t, j.server.dir.path(filesDir, j.ResultsFile), "00000001 00000002 00000005 00000006")
		got, err := j.findResults(s.t.Context(), s.machine)
		if want := []string{idOf(1), idOf(4), idOf(6)}; err != nil || !slices.Equal(got.Machines, want) || len(got.Marks) != len(want) {
			s.t.Errorf("got the results %+v and the error %v, want one mark and the machine of each of %q", got, err, want)
		}
	})
}
