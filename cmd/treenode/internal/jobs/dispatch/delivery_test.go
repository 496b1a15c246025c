package dispatch

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/transport/wire"
)

func TestSlowInheritanceDoesNotUseUpShortWait(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.newJob("project")
		m := &machine{}
		m.Name = "gpu-1"
		f.Job.Copy = &projectcopy.Copy{Suffix: "-a"}
		l.hosts.host(m.Name).deliveries[f.Job.Copy.Path()] = &delivery{began: time.Now().Add(-10 * time.Minute)}
		for wait, want := range map[time.Duration]bool{0: false, 5 * time.Minute: false, 24 * time.Hour: true, -1: true} {
			f.Wait = wait
			if got := f.deliveryProblem(m) != nil; got != want {
				t.Errorf("with a wait of %v, the job declines its claim: got %t, want %t", wait, got, want)
			}
		}
	})
}

func TestQueuedSuccessorGivesItsClaimBack(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.newJob("project")
		m := &machine{}
		m.Name = "gpu-1"
		f.Job.Copy, f.Wait = &projectcopy.Copy{Suffix: "-a"}, 5*time.Minute
		d := &delivery{began: time.Now().Add(-maxDeliveryWait)}
		l.hosts.host(m.Name).deliveries[f.Job.Copy.Path()] = d
		var replies bytes.Buffer
		for _, r := range []reply{{LacksCopy: true}, {Queued: new(true)}, {Queued: new(false)}, {}} {
			if err := send(&replies, r); err != nil {
				t.Fatal(err)
			}
		}
		_, closed := io.Pipe()
		if err := closed.Close(); err != nil { // sendCopy goes by the replies alone
			t.Fatal(err)
		}
		var declines []bool
		err := sendCopy(&connection{in: closed, messages: newScanner(&replies)}, request{}, &bytes.Buffer{}, func() {}, func(isQueued bool) {
			d.isQueued.Store(isQueued)
			declines = append(declines, f.deliveryProblem(m) != nil)
		})
		if want := []bool{true, false}; err != nil || !slices.Equal(declines, want) {
			t.Errorf("the job declines its claim during and after the wait: got %v and the error %v, want %v", declines, err, want)
		}
	})
}

func TestCopyIsDeliveredOnceAndAgainAfterAFailureOrItsRemoval(t *testing.T) {
	t.Setenv("PATH", "") // without git, the project is the directory
	for machine, uuid := range map[string]string{"gpu-1": localUUID, "gpu-2": remoteUUID} {
		inLab(t, func(t *testing.T, l *lab) {
			p, f := l.fakeRemote(), l.newJob("project")
			data := strings.Repeat("data\n", 20000) // more than one frame
			writeFile(t, l.home+"/project/data", data, 0o600)
			snapshot, err := projectcopy.Scan(t.Context(), l.home+"/project")
			if err != nil {
				t.Fatal(err)
			}
			var archive bytes.Buffer
			if err := snapshot.WriteArchive(&archive); err != nil {
				t.Fatal(err)
			}
			f.Job.Copy, f.Archive = snapshot.Copy, l.home+"/archive"
			l.onBothMachines(f)
			claim := client.ClaimDetails{Machines: map[string]string{"card": machine}}
			claim.Hold.Allocations = []wire.ChosenAllocation{{Provider: "card"}}
			deliver := func(when string, arrives bool) {
				t.Helper()
				f.Deliver(t.Context(), claim)
				if got, _ := os.ReadFile(f.Job.Copy.Path() + "/data"); (string(got) == data) != arrives {
					t.Fatalf("%s, %s: got %d bytes and the hindrances %q, want the copy: %t", machine, when, len(got), f.leftOut(), arrives)
				}
			}
			writeFile(t, f.Archive, "damaged", 0o600)
			deliver("with a damaged archive", false)
			time.Sleep(minRecheck)
			deliver("at the second attempt", false)
			writeFile(t, f.Archive, archive.String(), 0o600)
			time.Sleep(minRecheck)
			deliver("before the doubled delay has passed", false)
			wantAvoided(t, f, "after a failed delivery", uuid)
			time.Sleep(minRecheck)
			deliver("after the delay", true)
			if err := os.RemoveAll(f.Job.Copy.Path()); err != nil {
				t.Fatal(err)
			}
			deliver("right after a delivery", false)
			if err := l.offer(t.Context(), f, machine); err == nil || p.orders != 0 {
				t.Errorf("%s: got the error %v and %d orders without the copy, want no start", machine, err, p.orders)
			}
			deliver("after an offer has missed the copy", true)
			if err := l.offer(t.Context(), f, machine); err != nil || p.orders != 1 {
				t.Errorf("%s: got the error %v and %d orders, want one start", machine, err, p.orders)
			}
		})
	}
}

func TestMachineNeedsTheResultsOfEveryPredecessor(t *testing.T) {
	c := &projectcopy.Copy{Project: []byte(t.TempDir() + "/project"), Suffix: "-a"}
	for _, id := range []string{"a", "b"} {
		writeFile(t, string(c.Project)+"@earlier/.treenode-copy/marks/"+id, "", 0o600)
	}
	for predecessors, want := range map[string]string{"": "", "a b": "", "c a b": "c", "a c b": "c", "a b c": "c"} {
		req := request{Copy: c}
		for id := range strings.FieldsSeq(predecessors) {
			req.Marks = append(req.Marks, projectcopy.Mark{Project: c.Project, Job: id})
		}
		if got := req.checkCopy(); got.LacksMarks != want || got.CopyError != "" {
			t.Errorf("after the jobs %q: got the reply %+v, want only the marks %q missing", predecessors, got, want)
		}
	}
}

func TestSuccessorFailsIfResultsDoNotFitAndItsRetryTriesAgain(t *testing.T) {
	t.Setenv("PATH", "") // without git, the project is the directory
	for _, machine := range []string{"gpu-1", "gpu-2"} {
		inLab(t, func(t *testing.T, l *lab) {
			l.fakeRemote()
			writeFile(t, l.home+"/project/code", "", 0o600)
			snapshot, err := projectcopy.Scan(t.Context(), l.home+"/project")
			if err != nil {
				t.Fatal(err)
			}
			var archive bytes.Buffer
			if err := snapshot.WriteArchive(&archive); err != nil {
				t.Fatal(err)
			}
			writeFile(t, l.home+"/archive", archive.String(), 0o600)
			snapshot.Copy.Suffix = "-a"
			earlier := string(snapshot.Copy.Project) + "@earlier/"
			for _, name := range []string{".treenode-copy/manifest", ".treenode-copy/marks/a", "huge"} {
				writeFile(t, earlier+name, "", 0o600)
			}
			if err := os.Truncate(earlier+"huge", 15<<40); err != nil { // the file is sparse
				t.Fatal(err)
			}
			claim := client.ClaimDetails{Machines: map[string]string{"card": machine}}
			claim.Hold.Allocations = []wire.ChosenAllocation{{Provider: "card"}}
			submit := func() error {
				time.Sleep(time.Millisecond)
				f := l.newJob("project")
				f.Job.Copy, f.Archive, f.Submitted = snapshot.Copy, l.home+"/archive", time.Now()
				f.results.Marks = []projectcopy.Mark{{Project: snapshot.Copy.Project, Job: "a"}}
				l.onBothMachines(f)
				f.Deliver(t.Context(), claim)
				_, err := f.Avoided()
				return err
			}
			if err := submit(); err == nil || !strings.Contains(err.Error(), earlier+"huge") {
				t.Errorf("%s: got %v, want an error that names the file", machine, err)
			}
			writeFile(t, earlier+"huge", "small", 0o600)
			err = submit()
			if got, _ := os.ReadFile(snapshot.Copy.Path() + "/huge"); err != nil || string(got) != "small" {
				t.Errorf("%s: got the file %q and the error %v for the retry, want the smaller file", machine, got, err)
			}
		})
	}
}
