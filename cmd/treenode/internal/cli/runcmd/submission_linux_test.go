package runcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/wire"
)

const (
	deskUUID  = "00000000-0000-4000-8000-000000000001"
	otherUUID = "00000000-0000-4000-8000-000000000002"
	spareUUID = "00000000-0000-4000-8000-000000000003"
)

func TestMain(m *testing.M) {
	if os.Args[0] == process.WaiterName { // otherwise this process would run the tests again
		fmt.Fprintln(os.Stderr, "the command has not found the test's waiter")
		os.Exit(1)
	}
	if process.IsSupervisor() {
		cmd := NewRun()
		cmd.SetArgs(os.Args[2:])
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		_ = cmd.Execute() // the job's log has the outcome
		syscall.Exit(0)
	}
	os.Exit(m.Run())
}

// desk is a user's home, and a store with the machines desk, other and spare.
type desk struct {
	t      *testing.T
	store  *clienttest.Store
	client *client.Client
	// dir is the waiter's directory. submissions has what the waiter has accepted.
	dir         string
	submissions chan waiter.Submission
	// failures has the JSON of the failures with which the waiter rejects the next submissions.
	failures chan string
	// output is the standard output of the latest command.
	output strings.Builder
}

func newDesk(t *testing.T) *desk {
	t.Helper()
	home := t.TempDir()
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "PATH"} { // with this PATH, no command of systemd is found
		t.Setenv(name, home)
	}
	t.Setenv("USER", "ann") // the login name if /etc/passwd lacks the user, as in a container
	t.Chdir(home)
	host, _ := os.Hostname()
	d := &desk{t: t, store: clienttest.New(t), dir: filepath.Join(home, ".local/state/treenode", host)}
	var err error
	d.client, err = client.New([]string{d.store.URL})
	d.check(err)
	t.Cleanup(d.client.Close)
	for name, uuid := range map[string]string{"desk": deskUUID, "other": otherUUID, "spare": spareUUID} {
		p := client.PopulateProvider{UUID: uuid, Name: name, Traits: []string{machinemark.ComputeNode}, Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}}
		_, err = d.client.Populate(t.Context(), p)
		d.check(err)
	}
	return d
}

func (d *desk) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// startWaiter starts a stand-in for the waiter, which accepts every submission unless failures has an entry.
func (d *desk) startWaiter() {
	listener, err := net.Listen("unix", filepath.Join(d.t.TempDir(), "s"))
	d.check(errors.Join(err, os.MkdirAll(d.dir+"/ended", 0o700)))
	d.t.Cleanup(func() { listener.Close() })
	d.check(os.WriteFile(d.dir+"/lock", []byte(listener.Addr().String()), 0o600))
	d.submissions = make(chan waiter.Submission, 1)
	d.failures = make(chan string, 2)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			var call struct{ Submission waiter.Submission }
			switch {
			case json.NewDecoder(conn).Decode(&call) != nil:
			case len(d.failures) > 0:
				fmt.Fprintln(conn, `{"Failure": `+<-d.failures+`}`)
			default:
				d.submissions <- call.Submission
				fmt.Fprintln(conn, `{"Accepted": {"Machines": ["desk"]}}`)
			}
			conn.Close()
		}
	}()
}

// args returns the arguments of a command line that uses the desk.
func (d *desk) args(words string) []string {
	return append([]string{"--endpoint", d.store.URL, "--run-dir", os.Getenv("HOME")}, strings.Fields(words)...)
}

// execute runs submit or retry, and returns what the waiter has got, if anything.
func (d *desk) execute(cmd *cobra.Command, words string) (waiter.Submission, error) {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return cmdutil.ApplyEnvironment(cmd) }
	cmd.SetArgs(d.args(words))
	d.output.Reset()
	cmd.SetOut(&d.output)
	cmd.SetErr(io.Discard)
	err := cmd.ExecuteContext(d.t.Context())
	select {
	case s := <-d.submissions:
		return s, err
	default:
		return waiter.Submission{}, err
	}
}

// addJob adds the record and the order of a job that waits, or has ended in the given state. A failure is three hours old.
func (d *desk) addJob(id, name, state string) {
	d.t.Helper()
	o := waiter.Order{Format: 1}
	o.Job = order.Job{ID: id, Args: [][]byte{[]byte("train")}, Dir: []byte(os.Getenv("HOME")), Log: []byte(d.dir + "/" + id + ".log"), For: time.Hour, Grace: time.Minute}
	o.Request.Name, o.Details = name, &wire.ConsumerDetails{Login: lookup.OwnJobs().Login}
	o.Request.Question.Groups = []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}
	o.Environment = &waiter.Environment{File: waiter.FileName(nil)}
	d.check(errors.Join(os.MkdirAll(d.dir+"/files", 0o700), os.WriteFile(d.dir+"/files/"+o.Environment.File, nil, 0o600)))
	text, err := json.Marshal(o)
	d.check(errors.Join(err, os.WriteFile(d.dir+"/ended/"+id+".json", text, 0o600)))
	if state == wire.JobWaiting {
		_, err = d.client.SubmitJob(d.t.Context(), o.Record())
		d.check(err)
		return
	}
	end := wire.EndJob{Job: o.Record(), State: state, Consumer: id + "-0000-4000-8000-000000000000"}
	if state == wire.JobFailed {
		end.ExitCode, end.AgoMillis = 1, (3 * time.Hour).Milliseconds()
	}
	_, err = d.client.Txn(d.t.Context(), wire.Txn{Ops: []wire.Op{{EndJob: &end}}})
	d.check(err)
}

// jobTerms are the values of a job that flags of both run and submit set.
type jobTerms struct {
	For, Grace, Lease, Wait    time.Duration
	Name, Project, User, Below string
}

var termsOfFlags = map[string]jobTerms{
	"": {Grace: defaultGrace, Lease: defaultLease, Wait: -1},
	"--for 1h --grace 2m --lease 3m --wait 4m --name train --project vision --user eva --below desk": {
		For: time.Hour, Grace: 2 * time.Minute, Lease: 3 * time.Minute, Wait: 4 * time.Minute, Name: "train", Project: "vision", User: "eva", Below: "desk",
	},
	"--grace 0 --wait 0": {Lease: defaultLease},
}

// runOptions returns the job that "treenode run" makes of flags.
func (d *desk) runOptions(words string) lifecycle.RunOptions {
	d.t.Helper()
	var flags claimFlags
	var command process.Command
	cmd := new(cobra.Command)
	flags.add(cmd)
	addGraceFlag(cmd, &command.Grace)
	d.check(session.AddFlags(cmd).ParseFlags(d.args(words)))
	s, err := connectHere(d.t.Context(), cmd, &flags)
	d.check(err)
	d.t.Cleanup(s.Close)
	o, err := newRunOptions(d.t.Context(), s, &flags, command)
	d.check(err)
	return o
}

func TestFlagsOfRunReachTheJob(t *testing.T) {
	d := newDesk(t)
	t.Setenv("KEPT", "1")
	for words, want := range termsOfFlags {
		o := d.runOptions("--cpus 2 " + words)
		got := jobTerms{For: o.For, Grace: o.Grace, Lease: o.Lease, Wait: o.Wait, Name: o.Request.Name, Project: o.Request.Project, User: o.Request.User, Below: o.Below}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("run %s: the job differs (-want +got):\n%s", words, diff)
		}
		if o.Anywhere || !o.FixedToken || !slices.Contains(o.Env, "KEPT=1") {
			t.Errorf("run %s: got Anywhere=%t and FixedToken=%t, want false and true, and the caller's variables", words, o.Anywhere, o.FixedToken)
		}
	}
	// A drain assumes the default lease for a job on an existing claim.
	o := d.runOptions("--claim notebook --for 1h --grace 2m --lease 3m --wait 4m")
	got := jobTerms{For: o.For, Grace: o.Grace, Lease: o.Lease, Wait: o.Wait}
	if want := (jobTerms{For: time.Hour, Grace: 2 * time.Minute, Lease: defaultLease, Wait: 4 * time.Minute}); got != want {
		t.Errorf("run --claim: got %+v, want %+v", got, want)
	}
	d.check(os.WriteFile("token", []byte("secret"), 0o600))
	if d.runOptions("--cpus 2 --token-file token").FixedToken {
		t.Error("run --token-file: got a fixed token, want one that can be replaced")
	}
}

func TestFlagsOfSubmitReachEveryJob(t *testing.T) {
	d := newDesk(t)
	d.startWaiter()
	d.addJob("a0000001", "first", wire.JobWaiting)
	d.addJob("a0000002", "second", wire.JobWaiting)
	t.Setenv("KEPT", "1")
	local := []string{"CUDA_VISIBLE_DEVICES", "SSH_AUTH_SOCK", process.PartVariable}
	for _, name := range local {
		t.Setenv(name, "1")
	}
	for words, want := range termsOfFlags {
		s, err := d.execute(NewSubmit(), words+" --cpus 2 --each n=a,b --max-running 5 --requeue 6 --after first,second --exclude other,spare -- train-{n} {n} --out={n}")
		if err != nil || len(s.Orders) != 2 {
			t.Fatalf("submit %s: got %d jobs and the error %v, want two jobs", words, len(s.Orders), err)
		}
		if want.Name == "" {
			want.Name = sweepPrefix + s.Orders[0].Job.ID
		}
		for i, o := range s.Orders {
			j, q := o.Job, o.Request.Question
			got := jobTerms{For: j.For, Grace: j.Grace, Lease: j.Lease, Wait: o.Wait, Name: o.Request.Name, Project: j.Owner.Project, User: j.Owner.User, Below: q.Below}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("submit %s: job %d differs (-want +got):\n%s", words, i, diff)
			}
			rest := fmt.Sprintf("%s, max-running %d, part %d, requeue %d, after %s, avoids %s", j.Args, o.MaxRunning, j.Part, o.Requeue, strings.Fields(string(s.Files[o.AfterFile])), q.Avoid)
			if want := fmt.Sprintf("[train-%[1]c %[1]c --out=%[1]c], max-running 5, part 1, requeue 6, after [a0000001 a0000002], avoids [%s %s]", 'a'+i, otherUUID, spareUUID); rest != want {
				t.Errorf("submit %s: got %s, want %s", words, rest, want)
			}
		}
		env := dispatch.Convert[string](s.Env)
		for _, name := range append(local, "KEPT") {
			if got := slices.Contains(env, name+"=1"); got != (name == "KEPT") {
				t.Errorf("the jobs get %s: got %t, want %t", name, got, !got)
			}
		}
	}
	for _, words := range []string{"--after first,typo", "--max-running 2", "--name a --max-running 0", "--requeue -1", "--exclude other,typo", "--attach --after first"} {
		if s, err := d.execute(NewSubmit(), words+" --cpus 2 -- train"); err == nil || len(s.Orders) > 0 {
			t.Errorf("submit %s: got %d jobs and the error %v, want only an error", words, len(s.Orders), err)
		}
	}
}

func TestFailedSubmissionRemovesOnlyTheLogsThatItHasCreated(t *testing.T) {
	d := newDesk(t)
	d.startWaiter()
	d.check(os.WriteFile("b.log", []byte("results"), 0o600))
	for _, words := range []string{"--each n=a,b,c --log {n}.log", "--each n=a,b --log b.log", "--log b.log", "--log %j.log"} {
		d.failures <- `{"Text": "no machine is left"}`
		if _, err := d.execute(NewSubmit(), words+" --cpus 2 -- train"); err == nil || len(d.failures) > 0 {
			t.Fatalf("submit %s: got %v, want the waiter's error", words, err)
		}
		logs, _ := filepath.Glob("*.log")
		if text, _ := os.ReadFile("b.log"); len(logs) != 1 || string(text) != "results" {
			t.Fatalf("submit %s: got the logs %q and %q in b.log, want only b.log, unchanged", words, logs, text)
		}
	}
}

func TestNothingRemainsOfAnAttemptWhoseIDWasTaken(t *testing.T) {
	d := newDesk(t)
	d.startWaiter()
	d.failures <- `{"IDTaken": true}`
	s, err := d.execute(NewSubmit(), "--log %j.log --cpus 2 -- train")
	if err != nil || len(s.Orders) != 1 {
		t.Fatalf("got %d jobs and the error %v, want one job", len(s.Orders), err)
	}
	want := s.Orders[0].Job.ID + ".log"
	if logs, _ := filepath.Glob("*.log"); !slices.Equal(logs, []string{want}) || !strings.Contains(d.output.String(), want) {
		t.Errorf("got the logs %q and the output %q, want only %s in both", logs, &d.output, want)
	}
}

func TestRetrySubmitsExactlyWhatItSelects(t *testing.T) {
	d := newDesk(t)
	d.startWaiter()
	for i, state := range []string{wire.JobDone, wire.JobFailed, wire.JobTimeout, wire.JobCanceled, wire.JobWaiting} {
		d.addJob(fmt.Sprint("a", i, "000000"), "train", state)
	}
	t.Setenv("TREENODE_FOR", "9h") // a default only for new jobs
	d.addJob("b1000000", "plot", wire.JobFailed)
	d.addJob("b2000000", "plot", wire.JobFailed)
	_, err := d.client.DismissJobs(t.Context(), wire.JobSelection{Jobs: []string{"b2000000"}})
	d.check(err)
	for words, want := range map[string]string{
		"train":                              "a1 a2 a3",
		"train plot":                         "a1 a2 a3 b1",
		"train a1000000":                     "a1 a2 a3",
		"train plot --state failed,canceled": "a1 a3 b1",
		"a0000000 a4000000 b2000000":         "b2",
		"train --since 2h":                   "a2 a3",
	} {
		s, err := d.execute(NewRetry(), words+" --grace 5s")
		var got []string
		for _, o := range s.Orders {
			got = append(got, o.RetryOf[:2])
			if o.Job.For != time.Hour || o.Job.Grace != 5*time.Second {
				t.Errorf("retry %s: got --for %v and --grace %v, want the earlier 1h and the new 5s", words, o.Job.For, o.Job.Grace)
			}
		}
		slices.Sort(got)
		if err != nil || !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("retry %s: got retries of %q and the error %v, want retries of %q", words, got, err, want)
		}
	}
}

// The waiter takes a reply without a reason as proof of the start, and stops renewing the claim.
func TestMachineRepliesOnlyAfterTheTakeover(t *testing.T) {
	const id = "a0000001"
	d := newDesk(t)
	umask := currentUmask()
	t.Cleanup(func() { signal.Reset(syscall.SIGTERM) })
	request := wire.FindClaim{Question: wire.Question{Below: deskUUID, Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}}
	gone := make(chan struct{})
	close(gone)
	for name, change := range map[string]func(*submittedJob, *client.Held) error{
		"taken":   func(*submittedJob, *client.Held) error { return nil },
		"revoked": func(j *submittedJob, held *client.Held) error { return held.Revoke(t.Context(), j.Offer.Offer) },
		"caller gone": func(j *submittedJob, _ *client.Held) error {
			j.CallerGone = gone
			return nil
		},
	} {
		held, err := d.client.Hold(client.WithJobID(t.Context(), id), request, client.HoldOptions{Lease: 10 * time.Minute})
		d.check(err)
		offer, _ := held.Offer()
		job := order.Job{ID: id, Lease: 10 * time.Minute, Umask: umask, Args: [][]byte{[]byte("train")}}
		j := &submittedJob{Start: dispatch.Start{Job: job, Offer: lifecycle.OfferedJob{Offer: offer}, Simulated: deskUUID}}
		d.check(change(j, held))
		replied := false
		j.respond = func(declined *lifecycle.Declined) {
			replied = true
			if err := held.Revoke(t.Context(), offer); declined != nil || client.CodeOf(err) != wire.CodeConflict {
				t.Errorf("%s: got the reply %v, and %v from a revocation; want no reason, and a conflict", name, declined, err)
			}
			runtime.Goexit() // the command needs a supervisor
		}
		var flags claimFlags
		cmd := new(cobra.Command)
		cmd.SetErr(io.Discard)
		flags.add(cmd)
		d.check(session.AddFlags(cmd).ParseFlags(d.args("")))
		done := make(chan struct{})
		go func() {
			defer close(done)
			err = j.run(t.Context(), cmd, &flags)
		}()
		<-done
		if want := name == "taken"; replied != want || j.tookOver != want {
			t.Errorf("%s: got replied=%t, tookOver=%t and the error %v; want %t for both", name, replied, j.tookOver, err, want)
		}
		held.Abandon()
	}
}

func TestJobKeepsOnlyAWritableTMPDIR(t *testing.T) {
	const readOnly = "/proc/self" // even for root
	if unix.Access(readOnly, unix.W_OK) == nil {
		t.Skip("the kernel reports " + readOnly + " as writable")
	}
	d := newDesk(t)
	t.Cleanup(func() { signal.Reset(syscall.SIGTERM) })
	request := wire.FindClaim{Question: wire.Question{Below: deskUUID, Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}}
	for dir, wantRemoved := range map[string]bool{t.TempDir(): false, t.TempDir() + "/missing": true, readOnly: true} {
		id := jobid.New()
		held, err := d.client.Hold(client.WithJobID(t.Context(), id), request, client.HoldOptions{Lease: 10 * time.Minute})
		d.check(err)
		offer, _ := held.Offer()
		job := order.Job{ID: id, Lease: 10 * time.Minute, Umask: currentUmask(), Args: [][]byte{[]byte("train")}, Env: [][]byte{[]byte("TMPDIR=" + dir)}}
		j := &submittedJob{Start: dispatch.Start{Job: job, Offer: lifecycle.OfferedJob{Offer: offer}, Simulated: deskUUID}}
		gone := make(chan struct{})
		j.CallerGone = gone
		replied := false
		j.respond = func(*lifecycle.Declined) {
			replied = true
			// The test has no supervisor process, so it must neither start the command nor report the job's end.
			close(gone)
			j.tookOver = false
		}
		var flags claimFlags
		var log strings.Builder
		cmd := new(cobra.Command)
		cmd.SetErr(&log)
		flags.add(cmd)
		d.check(session.AddFlags(cmd).ParseFlags(d.args("")))
		err = j.run(t.Context(), cmd, &flags)
		held.Abandon()
		if !replied || strings.Contains(log.String(), "TMPDIR is not set") != wantRemoved {
			t.Errorf("%s: got the log %q and the error %v, want a takeover, and TMPDIR removed: %t", dir, &log, err, wantRemoved)
		}
	}
}

// The user takes an error to mean that no job will start, and submits the jobs again.
func TestJobsAreWithdrawnIfTheirIDsCannotBePrinted(t *testing.T) {
	d := newDesk(t)
	d.startWaiter()
	cmd := NewSubmit()
	cmd.SetArgs(d.args("--cpus 1 --each n=a,b -- train"))
	cmd.SetErr(io.Discard)
	cmd.SetOut(writerFunc(func([]byte) (int, error) {
		if len(d.submissions) > 0 {
			for _, o := range (<-d.submissions).Orders {
				_, err := d.client.SubmitJob(t.Context(), o.Record()) // as the waiter has done by now
				d.check(err)
			}
		}
		return 0, syscall.ENOSPC
	}))
	if err := cmd.ExecuteContext(t.Context()); err == nil {
		t.Error("got no error, want the failure of the output")
	}
	list, err := d.client.Jobs(t.Context(), wire.JobQuery{JobSelection: wire.JobSelection{States: []string{wire.JobCanceled}}})
	if err != nil || len(list.Jobs) != 2 {
		t.Errorf("got the canceled jobs %+v and the error %v, want both jobs", list.Jobs, err)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }
