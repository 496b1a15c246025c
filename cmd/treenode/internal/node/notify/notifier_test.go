package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/transport/wire"
)

const secret = "s3cret"

// lab is a Node with a real state and a clock that the test moves, and a receiver on loopback.
type lab struct {
	*Notifier
	t        *testing.T
	tree     *tree.State
	now      time.Time
	status   cluster.Stats
	backups  wire.Backups
	messages chan string
	response atomic.Int64 // the receiver's status
}

func (l *lab) Stats() cluster.Stats { return l.status }
func (l *lab) Now() tree.Time       { return tree.Time(l.now.UnixMicro()) }
func (l *lab) Read(context.Context, cluster.Level, uint64) (*cluster.View, error) {
	return &cluster.View{Tree: l.tree}, nil
}

func addressFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "webhook")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, tree: storetest.New().View().Tree, now: time.Now(), messages: make(chan string, 1)}
	l.status.Status = cluster.Status{State: "leader", Term: 1}
	l.response.Store(http.StatusOK)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body map[string]string
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil || len(body) != 1 || len(body["text"]) > 2000 {
			t.Errorf("got the body %q and the error %v, want only a text of at most 2,000 bytes", body, err)
		}
		l.messages <- body["text"]
		if l.response.Load() == http.StatusTooManyRequests {
			w.Header().Set("Retry-After", "300")
		}
		w.WriteHeader(int(l.response.Load()))
	}))
	t.Cleanup(receiver.Close)
	l.Notifier = New(Config{File: addressFile(t, receiver.URL+"/"+secret+"\r\n"), NodeID: "n1", Backups: func() *wire.Backups { return &l.backups }})
	l.pass(scanInterval)
	return l
}

func (l *lab) apply(ops ...tree.Op) {
	l.t.Helper()
	next, _, err := l.tree.Apply(l.Now(), tree.Txn{Ops: ops}, nil)
	if err != nil {
		l.t.Fatal(err)
	}
	l.tree = next
}

// pass moves the clock, and returns what the receiver gets meanwhile.
func (l *lab) pass(d time.Duration) (messages []string) {
	for end := l.now.Add(d); l.now.Before(end); l.now = l.now.Add(scanInterval) {
		if err := l.step(l.t.Context(), l, l.now); err != nil && l.response.Load() == http.StatusOK {
			l.t.Fatal(err)
		}
		if len(l.messages) > 0 {
			messages = append(messages, <-l.messages)
		}
	}
	return messages
}

// expect checks the messages of the next three minutes.
func (l *lab) expect(want ...string) {
	l.t.Helper()
	if got := l.pass(3 * time.Minute); !slices.Equal(got, want) {
		l.t.Fatalf("got the messages\n%q\nwant\n%q", got, want)
	}
}

func (l *lab) addGPU(number byte) tree.Ref {
	id := tree.UUID{15: number}
	l.apply(tree.CreateProvider{UUID: id, Name: fmt.Sprintf("gpu-%d", number)})
	one := tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
	l.apply(tree.SetInventories{Provider: tree.ByUUID(id), Inventories: []tree.InventoryOf{{Class: gpu.Class, Inventory: one}}})
	return tree.ByUUID(id)
}

func (l *lab) submit(id tree.JobID, user, name string) tree.JobSpec {
	job := tree.JobSpec{ID: id, Project: "lab", User: user, Name: name, Command: "private", Fields: tree.JobFields("").With(jobfield.Notify, "1")}
	l.apply(tree.SubmitJob{Job: job})
	return job
}

func (l *lab) start(job tree.JobSpec) tree.EndedHold {
	id := tree.UUID{3: byte(job.ID), 15: 1}
	claim := tree.ConsumerClaim{Consumer: id, Project: job.Project, User: job.User, Allocations: []tree.AllocationOf{{Provider: l.addGPU(byte(job.ID)), Class: gpu.Class, Amount: 1}}}
	l.apply(tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetHold{Consumer: id, Lease: 30}, tree.StartJob{Job: job, Consumer: id})
	hold, _ := l.tree.HoldOf(id)
	return tree.EndedHold{Consumer: id, Revision: hold.Revision}
}

func done(job tree.JobSpec) tree.Op {
	return tree.EndJob{Job: job, Consumer: tree.UUID{3: byte(job.ID), 15: 1}, State: tree.JobDone}
}

func failed(job tree.JobSpec) tree.Op {
	return tree.EndJob{Job: job, State: tree.JobFailed, ExitCode: 3}
}

func TestSweepMakesOneMessageAcrossARestart(t *testing.T) {
	l := newLab(t)
	l.apply(failed(l.submit(1, "ann", "lr")))
	l.expect("`ann`: job `lr` has ended: failed, `exit code 3` (see `treenode logs 00000001`).")
	l.submit(2, "bob", "lr")
	last := l.submit(3, "ann", "lr")
	for id := range tree.JobID(200) {
		next := l.submit(4+id, "ann", "lr")
		l.apply(done(last))
		last = next
		l.now = l.now.Add(time.Minute)
	}
	l.expect()
	l.Notifier = New(l.config)
	l.expect()
	l.apply(failed(last))
	l.status.Term++
	l.expect("`ann`: 201 jobs named `lr` have ended: 200 done, 1 failed (see `treenode jobs lr`).")
	l.Notifier = New(l.config)
	if got := l.pass(2 * forgetAfter); len(got) > 0 {
		t.Errorf("after a restart: got %q, want no message", got)
	}
}

// A job's person is its user, or else its login.
func TestOnlyTheSamePersonAndNameHoldBackAMessage(t *testing.T) {
	for _, c := range []struct {
		user         string // of the ended job, which has the login ann and the name lr
		waiting      tree.JobSpec
		wantMessages int
	}{
		{"", tree.JobSpec{Login: "ann", Name: "lr"}, 0},
		{"", tree.JobSpec{Login: "bob", Name: "lr"}, 1},
		{"", tree.JobSpec{Login: "ann", Name: "other"}, 1},
		{"ann", tree.JobSpec{User: "ann", Login: "bob", Name: "lr"}, 0},
		{"ann", tree.JobSpec{User: "bob", Login: "ann", Name: "lr"}, 1},
	} {
		l := newLab(t)
		ended := tree.JobSpec{ID: 1, Project: "lab", User: c.user, Login: "ann", Name: "lr", Fields: tree.JobFields("").With(jobfield.Notify, "1")}
		c.waiting.ID, c.waiting.Project = 2, "lab"
		l.apply(tree.SubmitJob{Job: c.waiting}, tree.SubmitJob{Job: ended}, failed(ended))
		if got := l.pass(3 * time.Minute); len(got) != c.wantMessages {
			t.Errorf("%+v: got the messages %q, want %d", c, got, c.wantMessages)
		}
	}
}

func TestPrivateAndReplacedJobsAreNotReported(t *testing.T) {
	l := newLab(t)
	first := l.submit(1, "ann", "")
	second := first
	second.ID = 2
	l.apply(failed(first), tree.SubmitJob{Job: second, RetryOf: 1}, done(tree.JobSpec{ID: 3, Project: "lab", User: "ann"}))
	l.expect()
	l.submit(4, "ann", "")
	l.apply(done(second))
	l.expect("`ann`: job `00000002` has ended: done (see `treenode logs 00000002`).")
}

func TestLostJobAndItsLateOutcome(t *testing.T) {
	l := newLab(t)
	job := l.submit(1, "ann", "big")
	hold := l.start(job)
	l.apply(tree.EndHolds{Holds: []tree.EndedHold{hold}})
	if got := l.pass(time.Hour); len(got) != 1 || !strings.Contains(got[0], "job `big` has ended: lost") {
		t.Fatalf("got %q, want one message about the lost job", got)
	}
	l.apply(done(job))
	l.expect("`ann`: job `big` has ended: done (see `treenode logs 00000001`).")
}

func TestOnlyTheLastPartIsReported(t *testing.T) {
	l := newLab(t)
	job := l.submit(1, "ann", "big")
	job.Fields = job.Fields.With(tree.FieldMaxParts, "2").With(tree.FieldPart, "1")
	hold := l.start(job)
	l.apply(tree.EndHolds{Holds: []tree.EndedHold{hold}})
	if got := l.pass(time.Hour); len(got) > 0 {
		t.Fatalf("got %q, want no message about a part that is gone", got)
	}
	interrupted := job
	interrupted.Fields = job.Fields.With(tree.FieldInterrupted, "1")
	l.apply(tree.EndJob{Job: interrupted, Consumer: hold.Consumer, State: tree.JobTimeout})
	l.expect()
	job.Fields = job.Fields.With(tree.FieldPart, "2")
	l.apply(done(job))
	l.expect("`ann`: job `big` has ended: done (see `treenode logs 00000001`).")
}

func TestIdleNotice(t *testing.T) {
	l := newLab(t)
	hold := l.start(l.submit(1, "ann", "private"))
	l.apply(tree.SetUserLimit{User: "ann", Class: tree.IdleClass, Amount: 3600}, tree.GiveIdleNotice(hold))
	const want = "`ann`: your GPUs are idle, and another job waits. Unless they do some work, you lose them in 14 min. To keep them: `treenode claim extend 00000001`"
	l.expect(want)
	// A second notice is reported too, but is not retried after its withdrawal.
	l.response.Store(http.StatusTooManyRequests)
	l.apply(tree.GiveIdleNotice(hold))
	l.expect(want)
	l.apply(tree.WithdrawIdleNotice{Consumer: hold.Consumer})
	l.expect()
}

func TestPowerCutMakesOneMessage(t *testing.T) {
	l := newLab(t)
	for number := byte(1); number <= 3; number++ {
		host := l.addGPU(number)
		if number == 2 {
			l.apply(tree.CordonProvider{Provider: host, Reason: "new fans"})
		}
		l.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: tree.UUID{15: number}, Every: 60, SilentSince: l.Now()}}})
		l.pass(30 * time.Second)
	}
	l.expect("Administrators: no heartbeats arrive from `gpu-1`, `gpu-3`. No new job starts there. See `treenode doctor`.")
	l.status.Silence = cluster.Silence{Hosts: 20, Of: 30, InService: true}
	l.expect("Administrators: 20 of 30 machines fell silent at once. Check the power and the network, and see `treenode doctor`.")
}

func TestBrokenGPUIsReportedOnceUnlessItWasRepaired(t *testing.T) {
	l := newLab(t)
	fault := tree.CordonProvider{Provider: l.addGPU(1), Reason: tree.AgentReason + gpu.Missing}
	l.apply(fault, tree.CordonProvider{Provider: l.addGPU(2), Reason: tree.AgentReason + gpu.Unread.Reason()})
	const want = "Administrators: a GPU fault has taken `gpu-1` (`missing from the machine`) out of service. For the remedy, see `treenode doctor`."
	l.expect(want)
	l.apply(tree.UncordonProvider{Provider: fault.Provider})
	l.expect()
	l.apply(fault)
	l.expect()
	l.apply(tree.UncordonProvider{Provider: fault.Provider})
	l.pass(forgetAfter + time.Minute)
	l.apply(fault)
	l.expect(want)
}

func TestVanishedGPU(t *testing.T) {
	l := newLab(t)
	host, withoutAgent := l.addGPU(1), l.addGPU(2)
	l.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: tree.UUID{15: 1}, Every: 60}}})
	dead, other := l.addGPU(3), l.addGPU(4)
	l.apply(tree.MoveProvider{Provider: dead, Parent: host}, tree.MoveProvider{Provider: other, Parent: withoutAgent})
	l.expect()
	l.apply(tree.RemoveProvider{Provider: dead}, tree.RemoveProvider{Provider: other})
	l.expect("Administrators: the agent no longer finds `gpu-3`. Unless that was intended, run `lspci` and `dmesg` on the machine.")
	if got := l.pass(3 * forgetAfter); len(got) > 0 {
		t.Errorf("got %q, want no second message", got)
	}
}

func TestFollowerReportsOnlyItsBackup(t *testing.T) {
	l := newLab(t)
	l.status.State = "follower"
	l.apply(done(l.submit(1, "ann", "")))
	for range 2 {
		l.backups.Error = "open /private: permission denied"
		l.expect("Administrators: the automatic backup of node `n1` has failed. For the cause, see `treenode doctor`.")
		l.backups.Error = ""
		l.pass(forgetAfter + time.Minute)
	}
	l.status.Status = cluster.Status{State: "leader", Term: 2}
	l.expect()
}

func TestRetries(t *testing.T) {
	l := newLab(t)
	l.response.Store(http.StatusTooManyRequests)
	l.apply(done(l.submit(1, "ann", "")))
	const want = "`ann`: job `00000001` has ended: done (see `treenode logs 00000001`)."
	l.expect(want) // only once, because of Retry-After
	if got := l.Status().Error; !strings.Contains(got, "429") {
		t.Errorf("got the error %q, want the status 429", got)
	}
	l.response.Store(http.StatusOK)
	l.expect(want)
	if got := l.Status().Error; got != "" {
		t.Errorf("after a success: got the error %q, want none", got)
	}
	l.response.Store(http.StatusInternalServerError)
	l.apply(done(l.submit(2, "ann", "")))
	if got := l.pass(2 * time.Hour); len(got) != 11 {
		t.Errorf("got %d attempts, want 11", len(got))
	}
}

func TestOldFailuresNeitherDropNorDelayANewEvent(t *testing.T) {
	for _, outage := range []time.Duration{17 * time.Minute, 33 * time.Minute} {
		l := newLab(t)
		l.response.Store(http.StatusBadGateway)
		l.apply(done(l.submit(1, "ann", "")))
		l.pass(outage - 3*time.Minute)
		l.apply(done(l.submit(2, "bob", "")))
		l.pass(3 * time.Minute)
		l.response.Store(http.StatusOK)
		if got := l.pass(5 * time.Minute); len(got) != 1 || !strings.Contains(got[0], "`bob`") {
			t.Errorf("after an outage of %v: got %q, want one message with bob's job", outage, got)
		}
	}
}

func TestFailureIsReportedAmongManySuccesses(t *testing.T) {
	l := newLab(t)
	for id := range tree.JobID(40) {
		l.apply(done(l.submit(1+id, "ann", fmt.Sprint("eval-", id))))
	}
	l.apply(failed(l.submit(50, "ann", "train")))
	if got := l.pass(time.Minute); len(got) != 1 || !strings.Contains(got[0], "job `train` has ended: failed") {
		t.Errorf("got %q, want one message with the failed job", got)
	}
}

func TestGPUsWithOneFaultAreCountedByMachine(t *testing.T) {
	l := newLab(t)
	for _, number := range []byte{10, 20} {
		host := l.addGPU(number)
		l.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: tree.UUID{15: number}, Every: 60}}})
		for i := range byte(8) {
			card := l.addGPU(number + 1 + i)
			l.apply(tree.MoveProvider{Provider: card, Parent: host}, tree.CordonProvider{Provider: card, Reason: tree.AgentReason + gpu.Missing})
		}
	}
	l.expect("Administrators: a GPU fault has taken 8 GPUs of `gpu-10` (`missing from the machine`), 8 GPUs of `gpu-20` (`missing from the machine`) " +
		"out of service. For the remedy, see `treenode doctor`.")
}

func TestNamesAddNoMarkupAndEveryPersonIsReported(t *testing.T) {
	l := newLab(t)
	name := "`\n<!channel> <users/all> @everyone &lt; [a](http://b)\u202e\\" + strings.Repeat("😀", 130)
	for id := range tree.JobID(120) {
		l.apply(tree.EndJob{Job: l.submit(1+id, fmt.Sprint("user", id%3, "@all"), fmt.Sprint(name, id%99)), State: tree.JobFailed, ExitCode: 1, Reason: name})
	}
	lines := strings.Split(strings.Join(l.pass(5*time.Minute), "\n"), "\n")
	if len(lines) != 3 {
		t.Fatalf("got the lines %q, want one for each of three people", lines)
	}
	for _, line := range lines {
		if strings.ContainsAny(line, "<>@&\\\u202e") || strings.Contains(line, "://") || strings.Contains(line, "``") {
			t.Errorf("got %q, want no markup from a name", line)
		}
	}
}

func TestErrorsOmitTheAddress(t *testing.T) {
	release := make(chan struct{})
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/hang":
			<-release
		case "/abort":
			panic(http.ErrAbortHandler)
		case "/moved":
			http.Redirect(w, r, "/", http.StatusFound)
		default:
			http.Error(w, r.RequestURI, http.StatusNotFound)
		}
	})
	plain, untrusted := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer plain.Close()
	defer untrusted.Close()
	defer close(release)
	for address, want := range map[string]string{
		plain.URL: "404 Not Found", plain.URL + "/hang": "in time", plain.URL + "/abort": "without a valid response", plain.URL + "/moved": "302 Found",
		untrusted.URL: "certificate", plain.URL + "/%zz": "one line", plain.URL + "\n" + plain.URL: "one line", "hooks/": "one line",
	} {
		timeout := time.Minute
		if strings.HasSuffix(address, "/hang") {
			timeout = 50 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		n := New(Config{File: addressFile(t, address+"?"+secret), Logger: hclog.NewNullLogger()})
		got := fmt.Sprint(n.Test(ctx))
		cancel()
		if !strings.Contains(got, want) || strings.Contains(got, secret) || strings.Contains(got, "127.0.0.1") || n.Status().Error != got {
			t.Errorf("%q: got %q and the status %q, want %q in both, without the address", address, got, n.Status().Error, want)
		}
	}
}

// An invalid file keeps the address. Deleting an optional file turns the messages off.
func TestAddressOutlastsInvalidFile(t *testing.T) {
	const address = "https://chat.example/" + secret
	path := addressFile(t, address)
	n := New(Config{File: path, Optional: true, Logger: hclog.NewNullLogger()})
	if err := os.WriteFile(path, []byte("chat.example/"+secret), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Reloader().Poll(true); err == nil || n.currentAddress() != address {
		t.Errorf("got the error %v and the address %q, want an error and %q", err, n.currentAddress(), address)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Reloader().Poll(true); err != nil || n.Status() != nil {
		t.Errorf("without the file, got the error %v and the status %+v, want neither", err, n.Status())
	}
}
