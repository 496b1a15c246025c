package submit

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// history is a cluster that lists given records, and the orders of those jobs. It notes what is canceled and dismissed.
type history struct {
	t       *testing.T
	dir     string
	records []wire.Job
	// user is the caller, if the cluster has authentication.
	user string
	// changes has the selected jobs of each request that is not a query, by its path.
	changes map[string][]string
}

func newHistory(t *testing.T) *history {
	return &history{t: t, dir: t.TempDir(), changes: map[string][]string{}}
}

func idOf(n int) string { return fmt.Sprintf("%08d", n) }

func (h *history) newOrder(n int, name, arg string) *waiter.Order {
	o := &waiter.Order{Format: 1}
	o.Job = order.Job{ID: idOf(n), Command: "command of " + idOf(n), Dir: []byte(h.dir), Args: [][]byte{[]byte("/missing/train"), []byte(arg)}}
	o.Request.Name, o.Self.Cluster = name, "c1"
	return o
}

// add adds a job that was submitted with SEED=1 after the given jobs. Its order has the argument "same". change may be nil.
func (h *history) add(n int, name string, record wire.Job, change func(*waiter.Order), after ...int) {
	var files waiter.Submission
	o := h.newOrder(n, name, "same")
	o.Environment = &waiter.Environment{File: files.AddFile([]byte("SEED=1\x00"))}
	if len(after) > 0 {
		o.AfterFile, record.After = files.AddFile([]byte(strings.Join(idsOf(after...), "\n"))), "earlier"
	}
	if change != nil {
		change(o)
	}
	text, err := json.Marshal(o)
	err = errors.Join(err, os.WriteFile(filepath.Join(h.dir, o.Job.ID+".json"), text, 0o600), os.MkdirAll(filepath.Join(h.dir, "files"), 0o700))
	for file, content := range files.Files {
		err = errors.Join(err, os.WriteFile(filepath.Join(h.dir, "files", file), content, 0o600))
	}
	if err != nil {
		h.t.Fatal(err)
	}
	record.ID, record.Name, record.Log = o.Job.ID, name, "/log"
	h.records = append(h.records, record)
}

func idsOf(numbers ...int) (ids []string) {
	for _, n := range numbers {
		ids = append(ids, idOf(n))
	}
	return ids
}

func (h *history) list(s wire.JobSelection) wire.JobList {
	return wire.JobList{Now: time.Now(), Jobs: slices.DeleteFunc(slices.Clone(h.records), func(j wire.Job) bool {
		isNamed := slices.Contains(s.Jobs, j.ID) || slices.Contains(s.Jobs, j.Name)
		return !isNamed || (len(s.States) > 0 && !slices.Contains(s.States, j.State))
	})}
}

func (h *history) newBatch() *Batch {
	store := clienttest.InMemory()
	store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if h.user != "" && r.URL.Path == "/v1/whoami" {
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(wire.Identity{User: h.user})
			return
		}
		var s wire.JobSelection
		if !strings.HasPrefix(r.URL.Path, "/v1/jobs/") || json.NewDecoder(r.Body).Decode(&s) != nil {
			store.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/v1/jobs/search" {
			json.NewEncoder(w).Encode(h.list(s))
			return
		}
		if len(s.Jobs) == 0 || !s.Mine {
			h.t.Errorf("%s: got the selection %+v, want some of the caller's jobs", r.URL.Path, s)
		}
		h.changes[r.URL.Path] = s.Jobs
		fmt.Fprint(w, "{}")
	})
	c, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { c.Close() })
	return NewBatch(Caller{
		Client: c, Env: []string{"SEED=1"}, Umask: 0o077, FixedToken: true,
		Orders:  func() waiter.Orders { return waiter.OrdersIn(waiter.Dir(h.dir)) },
		ImageOf: func(wire.Question, []string, []string) *container.Image { return nil },
		TakeCopy: func(context.Context, []byte, []string) (*projectcopy.Snapshot, error) {
			return &projectcopy.Snapshot{Copy: new(projectcopy.Copy)}, nil
		},
		FindJobs: func(_ context.Context, _ *client.Client, refs []string) (wire.JobList, error) {
			return h.list(wire.JobSelection{Jobs: refs}), nil
		},
	})
}

func (h *history) want(what string, got []string, want ...int) {
	h.t.Helper()
	if !slices.Equal(got, idsOf(want...)) {
		h.t.Errorf("%s: got %q, want %q", what, got, idsOf(want...))
	}
}

func TestAfterWaitsForEachJobThatCountsAndHasNotSucceeded(t *testing.T) {
	h := newHistory(t)
	h.add(1, "prepare", wire.Job{State: wire.JobDone}, nil)
	h.add(2, "prepare", wire.Job{State: wire.JobRunning}, nil)
	h.add(3, "prepare", wire.Job{State: wire.JobFailed}, nil)
	h.add(4, "prepare", wire.Job{State: wire.JobFailed, RetriedAs: idOf(5)}, nil)
	h.add(5, "prepare", wire.Job{State: wire.JobFailed, Dismissed: true}, nil)
	h.add(6, "given", wire.Job{State: wire.JobFailed, Dismissed: true}, nil)
	h.add(7, "other", wire.Job{State: wire.JobFailed, RetriedAs: idOf(8)}, nil)
	h.add(8, "other", wire.Job{State: wire.JobFailed, RetriedAs: idOf(9)}, nil)
	h.add(9, "other", wire.Job{State: wire.JobWaiting}, nil)
	b, model := h.newBatch(), new(waiter.Order)
	if err := b.SetPredecessors(t.Context(), model, []string{"prepare", idOf(6), idOf(7)}); err != nil {
		t.Error(err)
	}
	h.want("the predecessors", strings.Fields(string(b.Files[model.AfterFile])), 2, 3, 6, 9)
	if _, err := b.SetCopy(t.Context(), model, true, nil); err != nil {
		t.Error(err)
	}
	h.want("the jobs that may leave results", strings.Fields(string(b.Files[model.ResultsFile])), 1, 2, 3, 6, 7, 8, 9)
	if err := b.SetPredecessors(t.Context(), model, []string{"prepare", "given"}); err == nil {
		t.Error("got no error for a name whose jobs are all dismissed, want one")
	}
}

// A record has no log if the caller may not see how the job ends.
func TestAfterRejectsOnlyJobsWhoseEndWillBeHidden(t *testing.T) {
	h := newHistory(t)
	h.user = "ann"
	b := h.newBatch()
	for state, unfinished := range map[string]bool{wire.JobWaiting: true, wire.JobRunning: true, wire.JobDone: false} {
		for _, j := range []wire.Job{{User: "ann"}, {User: "bob"}, {User: "bob", Log: "/log"}} {
			j.ID, j.State = idOf(2), state
			h.records = []wire.Job{{ID: idOf(1), User: "ann", State: wire.JobRunning}, j}
			err := b.SetPredecessors(t.Context(), new(waiter.Order), idsOf(1, 2))
			if want := unfinished && j.User == "bob" && j.Log == ""; (err != nil) != want {
				t.Errorf("a %s job of %s with the log %q: got %v, want an error: %v", state, j.User, j.Log, err, want)
			}
		}
	}
}

// A job that counted as the retry of other work would hide that failure. A replaced job that still waited would run too.
func TestSubmissionReplacesOnlyUnsuccessfulJobsWithTheSameWork(t *testing.T) {
	h, failed := newHistory(t), wire.Job{State: wire.JobFailed}
	h.add(1, "train", wire.Job{State: wire.JobCanceled, CanceledByOwner: true}, nil)
	h.add(2, "train", failed, func(o *waiter.Order) { o.Job.Dir = []byte("/other") })
	h.add(3, "train", failed, func(o *waiter.Order) { o.Job.Args[1] = []byte("other") })
	h.add(4, "train", failed, func(o *waiter.Order) { o.ScriptFile = "other" })
	h.add(5, "train", failed, func(o *waiter.Order) { o.Values = []order.Value{{Name: "lr"}} })
	h.add(6, "train", failed, func(o *waiter.Order) { o.Environment.Changed = [][]byte{[]byte("SEED=2")} })
	h.add(7, "train", failed, func(o *waiter.Order) { o.Environment = nil })
	h.add(8, "train", wire.Job{State: wire.JobFailed, RetriedAs: idOf(9)}, nil)
	h.add(9, "train", wire.Job{State: wire.JobDone}, nil)
	h.add(10, "train", wire.Job{State: wire.JobRunning}, nil)
	h.add(11, "train", wire.Job{State: wire.JobFailed, EndedAt: new(time.Now().Add(-jobid.CountsFor))}, nil)
	h.add(12, "train", wire.Job{State: wire.JobTimeout, EndedAt: new(time.Now().Add(time.Hour - jobid.CountsFor))}, nil)
	h.add(13, "train", wire.Job{State: wire.JobCanceled, CanceledByOwner: true}, nil)
	h.add(14, "train", wire.Job{State: wire.JobCanceled}, func(o *waiter.Order) { o.Job.Args[1] = []byte("other") })
	h.add(20, "prepare", wire.Job{State: wire.JobFailed, RetriedAs: idOf(22)}, nil)
	h.add(21, "prepare", wire.Job{State: wire.JobRunning}, nil)
	h.add(22, "prepare", wire.Job{State: wire.JobWaiting, RetryOf: idOf(20), SubmittedAt: time.Now().Add(time.Hour)}, nil)
	h.add(23, "train", wire.Job{State: wire.JobWaiting}, nil, 21)
	h.add(24, "train", wire.Job{State: wire.JobWaiting}, nil, 21, 20)
	h.add(25, "train", wire.Job{State: wire.JobWaiting, SubmittedAt: time.Now().Add(2 * time.Hour)}, nil, 20)
	for _, want := range []struct {
		name                          string
		replaced, canceled, dismissed []int // a job that replaces none has 0
	}{
		{"other", []int{0}, nil, nil},
		{"train", []int{12}, nil, []int{1, 11, 13}},
		{"train", []int{12, 24, 1, 13, 0}, []int{24}, []int{11}},
	} {
		clear(h.changes)
		b, model := h.newBatch(), h.newOrder(0, want.name, "same")
		err := b.SetPredecessors(t.Context(), model, []string{"prepare"})
		earlier, findErr := b.FindEarlier(t.Context(), model)
		if err := errors.Join(err, findErr); err != nil {
			t.Fatal(err)
		}
		for n := range want.replaced {
			b.Add(h.newOrder(100+n, want.name, "same"), "log")
		}
		earlier.MarkRepeats()
		var replaced []string
		for _, o := range b.Orders {
			replaced = append(replaced, cmp.Or(o.RetryOf, idOf(0)))
		}
		earlier.Settle(t.Context())
		h.want("the replaced jobs", replaced, want.replaced...)
		h.want("the canceled jobs", h.changes["/v1/jobs/cancel"], want.canceled...)
		h.want("the dismissed jobs", h.changes["/v1/jobs/dismiss"], want.dismissed...)
	}
}

func TestRetryRepeatsEachFailureOnceAfterTheRetriesOfItsPredecessors(t *testing.T) {
	h, canceled := newHistory(t), wire.Job{State: wire.JobCanceled}
	h.add(1, "prepare", wire.Job{State: wire.JobDone}, nil)
	h.add(2, "prepare", wire.Job{State: wire.JobRunning}, nil)
	h.add(3, "prepare", wire.Job{State: wire.JobFailed}, nil)
	h.add(4, "prepare", wire.Job{State: wire.JobFailed, Dismissed: true}, nil)
	h.add(5, "train", wire.Job{State: wire.JobFailed, EndedAt: new(time.Now().Add(-time.Hour))}, nil)
	h.add(6, "train", canceled, nil, 1, 2, 3, 4)
	h.add(7, "train", canceled, nil, 1, 4)
	h.add(8, "train", canceled, func(o *waiter.Order) { o.Queued = time.Now() }, 2)
	retry := func(refs ...string) (*Retry, error) {
		options := RetryOptions{Refs: refs, States: RetriedStates, Since: time.Now().Add(-time.Minute)}
		r, err := h.newBatch().PlanRetry(t.Context(), h.list(wire.JobSelection{Jobs: refs}).Jobs, options)
		if err != nil {
			t.Fatal(err)
		}
		return r, r.Fill(idsOf(11, 12, 13, 14, 15, 16, 17, 18))
	}
	if _, err := retry("train"); err == nil {
		t.Error("got no error for a job whose failed predecessor is not retried, want one")
	}
	r, err := retry("prepare", "train")
	var replaced []string
	for _, o := range r.Orders {
		replaced = append(replaced, o.RetryOf)
		if !o.FixedToken || !slices.Equal(o.Job.Limits, order.SoftLimits()) {
			t.Errorf("got the order %+v, want it to have the caller's fixed token and limits", o)
		}
		if got, want := o.Record().Command, "command of "+o.RetryOf; got != want {
			t.Errorf("got the record of a retry with the command %q, want %q", got, want)
		}
		after := map[string][]int{idOf(6): {2, 11}}[o.RetryOf]
		h.want("the predecessors of the retry of "+o.RetryOf, strings.Fields(string(r.Files[o.AfterFile])), after...)
	}
	h.want(fmt.Sprint("the retried jobs, with the error ", err), replaced, 3, 6, 7, 8)
}

func TestJobOfALoopKeepsItsValueHoweverItIsSelected(t *testing.T) {
	h := newHistory(t)
	h.add(1, "train", wire.Job{State: wire.JobDone}, nil)
	h.add(2, "train", wire.Job{State: wire.JobFailed}, func(o *waiter.Order) { o.Environment.Changed = [][]byte{[]byte("SEED=2")} })
	for _, refs := range [][]string{{"train"}, {idOf(2)}} {
		r, err := h.newBatch().PlanRetry(t.Context(), h.list(wire.JobSelection{Jobs: refs}).Jobs, RetryOptions{Refs: refs, States: RetriedStates})
		if err == nil {
			err = r.Fill(idsOf(11))
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, want := fmt.Sprintf("%s", slices.Concat(r.Env, r.Orders[0].Job.Env)), "[SEED=2 PWD="+h.dir+"]"; got != want {
			t.Errorf("the retry of %s: got the environment %s, want %s", refs, got, want)
		}
	}
}

func TestAfterRejectsAJobThatMayEndWithoutARecord(t *testing.T) {
	b := newHistory(t).newBatch()
	b.caller.FindJobs = func(context.Context, *client.Client, []string) (wire.JobList, error) {
		return wire.JobList{Jobs: []wire.Job{{ID: idOf(1)}, {ID: idOf(2)}}, Unrecorded: idsOf(2)}, nil
	}
	if err := b.SetPredecessors(t.Context(), new(waiter.Order), idsOf(1, 2)); client.CodeOf(err) != wire.CodeInvalid {
		t.Errorf("got %v, want a rejection", err)
	}
}

func TestRetryWaitsForJobsThatAreAboutToBeCanceled(t *testing.T) {
	h, waiting := newHistory(t), wire.Job{State: wire.JobWaiting}
	h.add(1, "prepare", wire.Job{State: wire.JobRunning}, nil)
	h.add(2, "prepare", wire.Job{State: wire.JobTimeout}, nil)
	h.add(3, "train", waiting, nil, 1)
	h.add(4, "train", waiting, nil, 1, 2)
	h.add(5, "train", waiting, nil, 1, 2)
	h.add(6, "train", waiting, func(o *waiter.Order) { o.Queued = time.Now() }, 1, 2)
	h.add(7, "train", wire.Job{State: wire.JobCanceled}, nil, 1, 2)
	h.add(8, "train", wire.Job{State: wire.JobRunning, Stopping: true}, nil)
	h.add(9, "train", waiting, nil, 1)
	got, err := h.newBatch().EndingJobs(t.Context(), h.records)
	h.want(fmt.Sprint("the ending jobs, with the error ", err), got, 4, 5, 8)
}

func TestSubmissionIsRepeatedOnlyIfAReplacedJobCausedItsFailure(t *testing.T) {
	h := newHistory(t)
	h.add(1, "train", wire.Job{State: wire.JobFailed}, nil)
	h.add(2, "train", wire.Job{State: wire.JobFailed}, nil)
	for _, c := range []struct {
		code      wire.Code
		retriedAs string // for job 1, by another command
		again     bool
		replaced  int // by the next attempt
	}{
		{wire.CodeInvalid, idOf(9), true, 2}, {wire.CodeForbidden, "", true, 0}, {code: wire.CodeInvalid}, {code: wire.CodeDeadline, retriedAs: idOf(9)},
	} {
		h.records[0].RetriedAs = ""
		e, err := h.newBatch().FindEarlier(t.Context(), h.newOrder(0, "train", "same"))
		if err != nil {
			t.Fatal(err)
		}
		if e.ResolveConflict(t.Context(), rejection(c.code, "rejected")) {
			t.Errorf("%+v: got another attempt although no job is replaced, want none", c)
		}
		fill := func() string {
			e.Orders = []*waiter.Order{h.newOrder(100, "train", "same")}
			e.MarkRepeats()
			return cmp.Or(e.Orders[0].RetryOf, idOf(0))
		}
		fill()
		h.records[0].RetriedAs = c.retriedAs
		again := e.ResolveConflict(t.Context(), rejection(c.code, "rejected"))
		if replaced := fill(); again != c.again || (again && replaced != idOf(c.replaced)) {
			t.Errorf("%+v: got another attempt: %t, which replaces job %s; want %t and %s", c, again, replaced, c.again, idOf(c.replaced))
		}
	}
}

func TestRetryKeepsEachJobsFilesAndNamesWhatItLeavesOut(t *testing.T) {
	h, failed, canceled := newHistory(t), wire.Job{State: wire.JobFailed}, wire.Job{State: wire.JobCanceled}
	h.add(1, "train", wire.Job{State: wire.JobFailed, RetriedAs: idOf(2)}, nil)
	var files waiter.Submission
	for n := 2; n <= 3; n++ {
		h.add(n, "train", failed, func(o *waiter.Order) {
			o.ScriptFile, o.ResultsFile = files.AddFile(fmt.Append(nil, "echo ", n)), files.AddFile([]byte(idOf(n+50)))
			o.Job.Copy, o.Job.Log = new(projectcopy.Copy), []byte(h.dir+"/log")
		})
	}
	for name, content := range files.Files {
		if err := os.WriteFile(filepath.Join(h.dir, "files", name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h.add(4, "plot", canceled, nil, 50, 1)
	h.add(5, "report", canceled, nil, 4)
	h.add(6, "unwanted", wire.Job{State: wire.JobCanceled, CanceledByOwner: true}, nil, 3)
	h.add(7, "unrelated", canceled, func(o *waiter.Order) { o.Job.Dir = []byte(h.dir + "/removed") }, 50)
	h.records = append(h.records, wire.Job{ID: idOf(8), Name: "train", State: wire.JobFailed}) // it has no order
	plan := func(name string) (*Retry, error) {
		b, refs := h.newBatch(), []string{name}
		b.caller.OwnJobs.Jobs = idsOf(1, 2, 3, 4, 5, 6, 7)
		b.caller.KeepArchive = func(*waiter.Order) error { return nil }
		return b.PlanRetry(t.Context(), h.list(wire.JobSelection{Jobs: refs}).Jobs, RetryOptions{Refs: refs, States: RetriedStates})
	}
	if _, err := plan("unrelated"); err == nil || !strings.Contains(err.Error(), "is missing") {
		t.Errorf("got %v for a job without its directory, want an error that says so", err)
	}
	r, err := plan("train")
	if err != nil || r.Unusable == nil {
		t.Fatalf("got the plan %+v and the error %v, want a plan that reports the job without an order", r, err)
	}
	for name, want := range files.Files {
		if got := r.Files[name]; !bytes.Equal(got, want) {
			t.Errorf("got the file %q, want %q", got, want)
		}
	}
	if got, err := r.canceledSuccessors(t.Context()); err != nil || !slices.Equal(got, []string{"plot", "report"}) {
		t.Errorf("got the canceled successors %q and the error %v, want plot and report", got, err)
	}
}
