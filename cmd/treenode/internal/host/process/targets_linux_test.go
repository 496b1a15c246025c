package process

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// The tests in this file are not parallel, because they signal the descendants of this process.

const termBit, killBit = 1 << (syscall.SIGTERM - 1), 1 << (syscall.SIGKILL - 1)

// startTarget starts a child that blocks SIGTERM, so that its pending signals show what it has received.
func startTarget(t *testing.T, stdin, stdout *os.File) process {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var blocked, previous unix.Sigset_t
	blocked.Val[0] = termBit
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &previous); err != nil {
		t.Fatal(err)
	}
	defer unix.PthreadSigmask(unix.SIG_SETMASK, &previous, nil)
	cmd := exec.Command("sleep", "1000")
	cmd.Stdin, cmd.Stdout = stdin, stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	p, _ := readProcess(cmd.Process.Pid)
	return p
}

// wantSignals checks the strongest signal that each target has received: TERM, KILL or none.
func wantSignals(t *testing.T, when, want string, targets ...process) {
	t.Helper()
	var got []string
	for _, p := range targets {
		status, _ := os.ReadFile(p.procPath("status"))
		_, rest, _ := strings.Cut(string(status), "\nShdPnd:\t")
		mask, _, _ := strings.Cut(rest, "\n")
		switch pending, _ := strconv.ParseUint(mask, 16, 64); {
		case pending&killBit != 0:
			got = append(got, "KILL")
		case pending&termBit != 0:
			got = append(got, "TERM")
		default:
			got = append(got, "none")
		}
	}
	if got := strings.Join(got, " "); got != want {
		t.Errorf("%s: got the signals %q, want %q", when, got, want)
	}
}

func TestJobIsKilledAfterItsShortestGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		earlier := startTarget(t, nil, nil)
		s := &Supervisor{out: &messageWriter{out: io.Discard}}
		s.term = terminator{out: s.out, spared: descendants(nil)}
		all := []process{startTarget(t, nil, nil), earlier, startTarget(t, nil, nil)}
		s.command = all[0].pid
		began, first := time.Now(), Result{Cause: Expired, Code: CodeExpired}
		s.stop(first, "", time.Hour)
		for _, grace := range []time.Duration{time.Minute, 2 * time.Minute} {
			s.stop(Result{Cause: Lost, Code: CodeLost}, "", grace)
		}
		wantSignals(t, "during the grace period", "TERM none TERM", all...)
		if got := (<-s.term.due()).Sub(began); got != time.Minute || s.result != first {
			t.Errorf("got a grace period of %v and the result %+v, want a minute and %+v", got, s.result, first)
		}
		if s.term.kill() {
			t.Error("got only processes that refuse signals, want none")
		}
		wantSignals(t, "after the grace period", "KILL none KILL", all...)

		late := startTarget(t, nil, nil)
		<-s.term.due()
		s.term.kill()
		wantSignals(t, "after the next round", "KILL none", late, earlier)
	})
}

func TestDescendantsIncludeGrandchildren(t *testing.T) {
	shell := exec.Command("sh", "-c", "sleep 1000 & echo $!; wait")
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, _ := shell.StdoutPipe()
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	defer shell.Wait()
	defer syscall.Kill(-shell.Process.Pid, syscall.SIGKILL)
	var grandchild int
	if _, err := fmt.Fscan(out, &grandchild); err != nil {
		t.Fatal(err)
	}
	var got []int
	for _, p := range descendants(nil) {
		if p.pid == shell.Process.Pid || p.pid == grandchild {
			got = append(got, p.pid)
		}
	}
	if want := []int{shell.Process.Pid, grandchild}; !slices.Equal(got, want) {
		t.Errorf("got %v, want the shell and then its child: %v", got, want)
	}
}

func TestOnlyTheCommandsExitEndsTheJob(t *testing.T) {
	const command, exitCode3, continued = 7, 3 << 8, 0xffff
	s := &Supervisor{command: command}
	s.reaped(command+1, exitCode3)
	s.reaped(command, continued)
	if s.result != (Result{}) || s.delay != nil {
		t.Errorf("got the result %+v and an end for the other processes: %t, want neither", s.result, s.delay != nil)
	}
	s.reaped(command, exitCode3)
	if want := (Result{Cause: Exited, Code: 3}); s.result != want || s.delay == nil {
		t.Errorf("got the result %+v and an end for the other processes: %t, want %+v and true", s.result, s.delay != nil, want)
	}
}

func TestProcessWithAReusedPIDIsNotSignaled(t *testing.T) {
	p := startTarget(t, nil, nil)
	p.parent = 0 // the PID of a child cannot be reused
	predecessor := p
	predecessor.started = 0
	if err := predecessor.signal(syscall.SIGTERM); err == nil || predecessor.isAlive() {
		t.Errorf("got the error %v and alive = %t, want an error and false", err, predecessor.isAlive())
	}
	wantSignals(t, "for the earlier process", "none", p)
}

func TestOffspringAreOnlyTheCommandsProcesses(t *testing.T) {
	earlier := startTarget(t, nil, nil)
	o := &Offspring{earlier: descendants(nil)}
	other := startTarget(t, nil, nil)
	o.others = func() []int { return []int{other.pid} }
	first, second := startTarget(t, nil, nil), startTarget(t, nil, nil)
	if !o.Signal(nil, syscall.SIGTERM) {
		t.Error("got no running process, want the command's")
	}
	wantSignals(t, "after Signal", "none none TERM TERM", earlier, other, first, second)
}

// The job is "uv run rank | tee" with two ranks, of which only the first has a pipe.
func TestHelpersAreSignaledOnceTheyAreUnneeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		defer writer.Close()
		launcher, tee := startTarget(t, nil, nil), startTarget(t, reader, nil)
		ranks := []process{startTarget(t, nil, writer), startTarget(t, nil, nil)}
		launcher.name = "uv"
		for i := range ranks {
			ranks[i].parent, ranks[i].caught = launcher.pid, termBit
		}
		all := append([]process{launcher, tee}, ranks...)
		var s termSender
		s.send(all, all)
		wantAfterTwoChecks := func(when, want string) {
			t.Helper()
			for range 2 {
				<-s.due
				s.sendDelayed()
			}
			wantSignals(t, when, want, all...)
		}
		wantAfterTwoChecks("while both ranks run", "none none TERM TERM")
		for i, want := range []string{"none TERM KILL TERM", "TERM TERM KILL KILL"} {
			if err := syscall.Kill(ranks[i].pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			if err := unix.Waitid(unix.P_PID, ranks[i].pid, nil, unix.WEXITED|unix.WNOWAIT, nil); err != nil {
				t.Fatal(err)
			}
			wantAfterTwoChecks("after the exit of rank "+strconv.Itoa(i), want)
		}
	})
}

func TestHelpersOfATraining(t *testing.T) {
	const job = 1 << 22 // no process has this PID or a higher one
	const faults = 1<<(syscall.SIGBUS-1) | 1<<(syscall.SIGFPE-1) | 1<<(syscall.SIGSEGV-1)
	const saves, unaware = job + 1, job + 2
	all := []process{
		{pid: saves, parent: job, caught: termBit},
		{pid: unaware, parent: job, ignored: termBit},
		{pid: job + 10, parent: saves, name: loaderWorkerName},
		{pid: job + 11, parent: job + 10},
		{pid: job + 12, parent: saves, caught: faults}, // a worker of an older PyTorch
		{pid: job + 13, parent: saves, name: metricsServiceName},
		{pid: job + 14, parent: job, name: sharedMemoryName},
		{pid: job + 20, parent: saves, caught: termBit},                         // a rank
		{pid: job + 21, parent: saves, caught: faults | 1<<(syscall.SIGABRT-1)}, // a rank with a crash reporter
		{pid: job + 22, parent: unaware, name: loaderWorkerName},
		{pid: job + 23, parent: unaware, name: metricsServiceName},
	}
	got := map[int][]int{}
	for helper, dependents := range findHelpers(all) {
		for _, p := range dependents {
			got[helper] = slices.Compact(append(got[helper], p.pid))
		}
	}
	want := map[int][]int{job + 10: {saves}, job + 11: {saves}, job + 12: {saves}, job + 13: {saves}, job + 14: {saves}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the processes that need each helper differ (-want +got):\n%s", diff)
	}
}
