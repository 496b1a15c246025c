package process

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// unusedPID is above the limit of the kernel.
const unusedPID = 1 << 22

// newLinks returns the two ends of a link. The first is the link to the front until the test ends.
func newLinks(t *testing.T) (near, far *link) {
	t.Helper()
	pair, err := socketPair()
	near, nearErr := newLink(pair[0])
	far, farErr := newLink(pair[1])
	if err := errors.Join(err, nearErr, farErr); err != nil {
		t.Fatal(err)
	}
	frontLink = near
	t.Cleanup(func() { frontLink = nil })
	return near, far
}

// wantMessages checks what has been sent from one end of a link since the last call.
func wantMessages(t *testing.T, when string, near, far *link, want ...message) {
	t.Helper()
	near.send(0, 0)
	var got []message
	for m, _ := far.receive(); m.kind != 0; m, _ = far.receive() {
		got = append(got, m)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: got the messages %v, want %v", when, got, want)
	}
}

func TestArgumentsReachTheSupervisor(t *testing.T) {
	near, far := newLinks(t)
	want := []string{"run", "", strings.Repeat("a b\n", 300), ""}
	near.sendArgs(want)
	if got, err := far.receiveArgs(); !slices.Equal(got, want) || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestOnlyEndSignalsEndTheWait(t *testing.T) {
	signal := func(sig syscall.Signal) message { return message{msgSignal, int64(sig)} }
	for _, test := range []struct {
		messages []message
		want     error
	}{
		{[]message{signal(syscall.SIGWINCH), {kind: msgProceed}}, nil},
		{[]message{signal(syscall.SIGWINCH), signal(syscall.SIGTERM), {kind: msgProceed}}, &SignalError{syscall.SIGTERM}},
		{[]message{signal(syscall.SIGHUP), {kind: msgProceed}}, &SignalError{syscall.SIGHUP}},
		{nil, errFrontDied},
	} {
		messages := make(chan message, len(test.messages))
		for _, m := range test.messages {
			messages <- m
		}
		close(messages)
		if got := (&Supervisor{messages: messages}).watchWait(); fmt.Sprint(got) != fmt.Sprint(test.want) {
			t.Errorf("%v: got %v, want %v", test.messages, got, test.want)
		}
	}
}

func TestResultOfAKilledCommand(t *testing.T) {
	near, far := newLinks(t)
	lost := Result{Cause: Lost, Code: CodeLost}
	for _, test := range []struct {
		earlier, want Result
		signal        syscall.Signal
		sent          []message
	}{
		{signal: syscall.SIGKILL, want: Result{Cause: Exited, Code: 137}},
		{signal: syscall.SIGINT, want: Result{Cause: Exited, Code: 130}, sent: []message{{kind: msgInterrupted}}},
		{signal: syscall.SIGTERM, earlier: lost, want: lost},
	} {
		s := &Supervisor{command: unusedPID, result: test.earlier}
		s.reaped(unusedPID, syscall.WaitStatus(test.signal))
		if s.result != test.want || s.command != 0 {
			t.Errorf("%v: got %+v and the PID %d, want %+v and 0", test.signal, s.result, s.command, test.want)
		}
		wantMessages(t, test.signal.String(), near, far, test.sent...)
	}
}

func TestFrontIsSuspendedWithTheCommand(t *testing.T) {
	const stopped, continued = syscall.WaitStatus(syscall.SIGSTOP)<<8 | 0x7f, 0xffff
	near, far := newLinks(t)
	s := &Supervisor{command: unusedPID, messages: make(chan message), replacedStop: syscall.SIGTSTP}
	s.reaped(unusedPID, stopped)
	s.reaped(unusedPID, stopped)
	wantMessages(t, "after two stops", near, far, message{msgStopped, int64(syscall.SIGTSTP)})
	if s.result != (Result{}) || s.wakeDue() != nil {
		t.Errorf("got the result %+v or a timer that wakes the front, want neither", s.result)
	}
	if s.reaped(unusedPID, continued); s.wakeDue() == nil {
		t.Error("got no timer that wakes the front after the command has continued, want one")
	}
}

func TestCommandIsKilledWithTheFront(t *testing.T) {
	command := startTarget(t, nil, nil)
	s := &Supervisor{command: command.pid, messages: make(chan message), awaitingResume: true}
	s.handle(message{kind: msgGroupSignal, value: int64(syscall.SIGTERM)}, true)
	wantSignals(t, "after a signal that the group has received", "none", command)
	s.handle(message{kind: msgSignal, value: int64(syscall.SIGTERM)}, true)
	wantSignals(t, "after a signal to the front", "TERM", command)
	s.handle(message{}, false)
	wantSignals(t, "after the front's death", "KILL", command)
	if s.delay == nil || s.frontSuspended() {
		t.Errorf("got an end for the other processes: %t, and a wait for the front: %t; want only the first", s.delay != nil, s.frontSuspended())
	}
}

func TestFrontIsDetachedAfterTheMessages(t *testing.T) {
	near, far := newLinks(t)
	reader, writer := io.Pipe()
	s := &Supervisor{out: &messageWriter{out: writer}, messages: make(chan message), result: Result{Code: CodeLost}, front: unusedPID}
	calls := 0
	control := Control{Detaching: func() { calls++ }}
	s.out.unblock()
	text := []byte("first")
	s.out.Write(text)
	s.out.Write(text[:copy(text, "later")])
	s.detach(control)
	wantMessages(t, "while the reader is blocked", near, far)
	go func() { s.out.flush(); writer.Close() }()
	if got, _ := io.ReadAll(reader); string(got) != "firstlater" {
		t.Errorf("got the output %q, want both messages", got)
	}
	for range 2 {
		s.detach(control)
		wantMessages(t, "after the messages", near, far, message{msgDetach, CodeLost})
	}
	if calls != 1 {
		t.Errorf("got %d calls of Detaching, want 1", calls)
	}
}

func TestFrontFollowsTheSupervisor(t *testing.T) {
	near, far := newLinks(t)
	f := &front{supervisor: unusedPID, link: near, sentinel: &sentinel{}, waited: make(chan struct{})}
	f.forward(syscall.SIGTERM)
	f.handle(message{msgStarting, int64(time.Minute)}, true)
	wantMessages(t, "before the start", near, far, message{msgSignal, int64(syscall.SIGTERM)}, message{kind: msgProceed})
	if !f.active || f.lostGrace != time.Minute {
		t.Fatalf("got active = %t and a grace period of %v, want true and a minute", f.active, f.lostGrace)
	}
	f.handle(message{kind: msgInterrupted}, true)
	f.handle(message{kind: msgOver}, true)
	f.reaped(unusedPID, 0xffff) // continued
	f.reaped(unusedPID, 3<<8)
	f.reaped(unusedPID+1, 4<<8)
	if f.active || !f.status.Exited() {
		t.Fatalf("got active = %t and the status %#x, want a job that is over", f.active, f.status)
	}
	if got := f.exitCode(); got != 3 || !f.interrupted {
		t.Errorf("got the exit code %d and interrupted = %t, want 3 and true", got, f.interrupted)
	}
}

func TestSignalsToTheGroupAreToldApart(t *testing.T) {
	const term, hup = syscall.SIGTERM, syscall.SIGHUP
	for name, test := range map[string]struct {
		reported       syscall.Signal
		age, suspended time.Duration // a negative age is a report that is still to come
		want           []bool        // for SIGHUP, SIGTERM and SIGTERM
	}{
		"the first":            {reported: hup, want: []bool{true, false, false}},
		"merged by the kernel": {reported: term, want: []bool{false, true, true}},
		"a late report":        {reported: hup, age: -groupSignalDelay / 2, want: []bool{true, false, false}},
		"an old report":        {reported: hup, age: reportLifetime, want: []bool{false, false, false}},
		"before a suspension":  {reported: hup, age: time.Hour, suspended: time.Hour, want: []bool{true, false, false}},
	} {
		synctest.Test(t, func(t *testing.T) {
			reports, report := make(chan message, 2), message{msgReceived, int64(test.reported)}
			s := &sentinel{reports: reports, unmatched: map[syscall.Signal]time.Time{}, matched: map[syscall.Signal]time.Time{}}
			if test.age < 0 {
				time.AfterFunc(-test.age, func() { reports <- report })
			} else {
				s.record(report, true)
				time.Sleep(test.age)
			}
			s.discount(test.suspended)
			for _, want := range [][]bool{test.want, {false, false, false}} { // a report is not used again
				var got []bool
				reports <- message{msgReceived, int64(markerSignal)}
				s.classify([]syscall.Signal{hup, term, term}, func(_ syscall.Signal, group bool) { got = append(got, group) })
				if !slices.Equal(got, want) {
					t.Errorf("%s: got %v, want %v", name, got, want)
				}
				time.Sleep(mergeWindow)
			}
		})
	}
}

func TestCommandIsFoundAsInAShell(t *testing.T) {
	t.Chdir(t.TempDir())
	for file, mode := range map[string]os.FileMode{"x": 0o700, "a/x": 0o700, "b/x": 0o700, "text/x": 0o600, "more/x": 0o600, "dir/x/x": 0o700} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte("true\n\x00"), mode)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile("binary", []byte("\x7fELF\x00"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, path string
		err        error // of the program, but not of the shell
		want       string
		code       int
	}{
		{"x", "none:dir:text:b:a", nil, "b/x x 1 2", 0},
		{"x", "none::a", nil, "./x x 1 2", 0},
		{"b/x", "a", nil, "b/x b/x 1 2", 0},
		{"x", "a", syscall.ENOEXEC, "/bin/sh sh -- a/x 1 2", 0},
		{"./binary", "a", syscall.ENOEXEC, "./binary ./binary 1 2", CodeNotRunnable},
		{"x", "text:more", syscall.EACCES, "text/x x 1 2", CodeNotRunnable},
		{"./y", "a", syscall.ENOENT, "./y ./y 1 2", CodeNotFound},
		{"x", "none:dir", nil, "", CodeNotFound},
	} {
		got, code := "", 0
		_, err := execute([]string{test.name, "1", "2"}, []string{"PATH=b", "PATH=" + test.path}, func(path string, args []string) (int, error) {
			if got = path + " " + strings.Join(args, " "); path == "/bin/sh" {
				return 1, nil
			}
			return 1, test.err
		})
		if failed, ok := errors.AsType[*StartError](err); ok {
			code = failed.Code
		}
		if got != test.want || code != test.code {
			t.Errorf("%s in %s: got %q and the code %d, want %q and %d", test.name, test.path, got, code, test.want, test.code)
		}
	}
}

func TestPythonProgram(t *testing.T) {
	for line, want := range map[string]string{
		"/env/bin/python3|-u|-W|ignore|-X|dev|/bin/torchrun|train.py": "torchrun",
		"python|-m|torch.distributed.run":                             "torch.distributed.run",
		"python|-c|from " + forkServerModule + " import main":         forkServerModule,
		"sh|torchrun": "",
	} {
		if got := pythonProgram([]byte(strings.ReplaceAll(line, "|", "\x00"))); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
