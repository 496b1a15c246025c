package processes

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func (l *submitLab) expectStates(t *testing.T, args, want string) {
	t.Helper()
	var states []string
	for _, j := range l.records(t, args) {
		states = append(states, j.State)
	}
	if got := strings.Join(states, " "); got != want {
		t.Errorf("jobs %s: got %q, want %q", args, got, want)
	}
}

func (l *submitLab) expectOutput(t *testing.T, script string, wants ...string) {
	t.Helper()
	got := l.must(t, "work", "exec 2>&1; "+script)
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want it to have %q", script, got, want)
		}
	}
}

func TestSweepRunsInOrderAndIsRetried(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", `printf '%s\n' 'echo "$1$TREENODE_EACH_N$KEY" >>ran; [ $TREENODE_EACH_N = 1 ] || [ -e go ]' >job.sh`)
	l.expectOutput(t, `umask 077; KEY=-old treenode submit --gpus 1 --name s --each 'x=$(id);,*' --each n=1..2 --log '{n}-%j.log' -- sh job.sh {x}
		treenode submit --gpus 1 --name plot --after s -- sh -c 'echo plot >>ran'
		treenode wait s plot || treenode jobs s`, "4 jobs named s wait for 1 GPU on gpu-1", "x='*' n=2")
	l.expectStates(t, "s plot", "done failed done failed canceled")
	l.expectOutput(t, "head -1 "+l.records(t, "s")[3].Log, `TREENODE_EACH_N=2 treenode submit --gpus 1 --name s --log 2-%j.log -- sh job.sh '*'`)
	l.expectRejected(t, "treenode retry plot", 1, "retry that one too")

	l.must(t, ".", `touch work/go; treenode wait $(KEY=-new0123456789abcdef treenode retry -q s plot)`)
	l.expectOutput(t, "treenode retry s plot; treenode jobs s", "no job to retry", "failed (retried)")
	l.expectRan(t, "$(id);1-old", "$(id);2-old", "*1-old", "*2-old", "$(id);2-new0123456789abcdef", "*2-new0123456789abcdef", "plot")
	l.must(t, "work", "treenode wait $(treenode submit -q --gpus 1 --after s -- true)")
}

func TestFirstJobOfUnnamedSweepIsCanceledAlone(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	first := strings.Fields(l.must(t, "work", "treenode cordon gpu-1 >&2; treenode submit -q --gpus 1 --each n=1..3 -- echo {n}"))[0]
	l.expectOutput(t, "treenode cancel "+first, "canceled 1 waiting job")
	l.expectOutput(t, "treenode cancel sweep-"+first, "canceled 2 waiting jobs")
}

func TestRetryIncludesJobThatIsStillStopping(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", `printf '%s\n' '[ ! -e go ] || exec echo $1 >>ran' 'trap "" TERM; touch began; until [ -e go ]; do sleep 0.1; done' >job.sh
		treenode submit --gpus 1 --grace 2m --name s --each n=1..2 -- sh job.sh {n}`)
	l.awaitFile(t, "began")
	l.expectRejected(t, "treenode cancel s >&2; treenode retry s", 1, "nothing was submitted")
	l.expectStates(t, "s", "running canceled")
	l.expectOutput(t, "touch go; treenode retry s; treenode wait s", "2 jobs are submitted again")
	l.expectRan(t, "1", "2")
}

// Without a waiter, the job is certain not to have been canceled when retry begins.
func TestRetryIncludesJobWhosePredecessorHasFailed(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", `treenode submit --gpus 1 --name s -- timeout 60 sh -c 'touch began; until [ -e go ]; do sleep 0.05; done; [ -e fixed ]'
		treenode submit --gpus 1 --name plot --after s -- sh -c 'echo plot >>ran'`)
	l.awaitFile(t, "began")
	l.stopWaiter(t, syscall.SIGKILL)
	l.must(t, "work", "touch go; treenode logs -f s; touch fixed")
	l.expectOutput(t, "treenode retry s plot; treenode wait s plot", "2 jobs are submitted again")
	l.expectRan(t, "plot")
}

func TestSweepIsRejectedAsAWhole(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", "mkdir a")
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--gpus 2 --each n=1..3 -- echo {n}", 122, "never"},
		{"--gpus 1 --each p=true,missing -- {p}", 1, "no machine can run the command"},
		{"--gpus 1 --each d=a,b --log {d}/log -- echo {d}", 2, "no such file"},
		{"--gpus 1 --max-running 2 -- true", 2, "give --name or --each"},
		{"--gpus 1 --after '' -- true", 2, "is empty"},
		{"--gpus 1 --after nothing -- true", 3, "nothing"},
		{"--gpus 1 --lease 100h --each n=1..3 -- echo {n}", 3, "lease"},
		{"--gpus 1 -- <$FAKE_MACHINE", 2, "requires at least 1 arg"},
		{"--gpus 1 </dev/null", 2, "requires at least 1 arg"},
		{"--gpus 1 <$PROGRAM", 2, "1 MiB"},
	} {
		l.expectRejected(t, "treenode submit "+c.args, c.code, c.want)
	}
	l.expectStates(t, "", "")
	l.expectRejected(t, "treenode submit --gpus 1 --name s --each n=1..3 -- touch {n} >/dev/full", 1, "could not be printed")
	l.awaitNoWaiter(t)
	l.expectStates(t, "", "canceled canceled canceled")
	l.expectRejected(t, "treenode retry s", 3, `"s"`) // no job of that name counts
	if got, _ := filepath.Glob(l.dir + "/work/a/*"); len(got) != 0 {
		t.Errorf("got the logs %q, want none", got)
	}
}

func TestHeldJobsOutliveTheirWaiter(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 3)
	l.must(t, "work", `printf '%s\n' 'mkdir only; touch began; until [ -e go ]; do sleep 0.05; done; echo $1 >>ran; cp /bin/true made; rmdir only' >job.sh
		treenode submit --gpus 1 --name s --max-running 1 --each n=1..3 -- sh -e job.sh {n}`)
	l.expectOutput(t, "treenode submit --gpus 1 --name last --after s -- ./made", "no machine can run the command yet")
	l.awaitFile(t, "began")
	l.stopWaiter(t, syscall.SIGKILL)
	l.expectOutput(t, "treenode jobs s last", "waiting (at most 1 at once)", "waiting (after s)")
	l.must(t, "work", "treenode wait $(treenode submit -q --gpus 1 --name s --each n=1,2 -- echo {n}); touch go; treenode wait s last")
	l.expectRan(t, "1", "2", "3")
}

// The waiter dies between the orders of a sweep and their records, so that submit repeats its call.
func TestSweepIsCompletedByTheNextWaiter(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", "treenode cordon gpu-1; treenode submit --gpus 1 --name s --log /dev/null --each n=1..300 -- echo {n}; treenode cancel s")
	l.awaitNoWaiter(t)
	l.submitEcho(t, "keeps the waiter")
	waiter := l.waiter(t)
	dirs, _ := filepath.Glob(l.dir + "/.local/state/treenode/*")
	watch, err := syscall.InotifyInit1(syscall.IN_CLOEXEC | syscall.IN_NONBLOCK)
	if err == nil {
		_, err = syscall.InotifyAddWatch(watch, dirs[0], syscall.IN_DELETE)
	}
	if err != nil {
		t.Fatal(err)
	}
	events, killed := os.NewFile(uintptr(watch), "inotify"), make(chan error, 1)
	go func() {
		for names := make([]byte, 1<<16); ; {
			if n, err := events.Read(names); err != nil {
				killed <- err
				return
			} else if strings.Contains(string(names[:n]), ".partial") { // the orders are complete
				killed <- syscall.Kill(waiter, syscall.SIGKILL)
				return
			}
		}
	}()
	l.expectOutput(t, "treenode retry s; treenode retry s; treenode cancel s", "300 jobs are submitted again", "no job to retry", "canceled 300 waiting jobs")
	if err := errors.Join(events.Close(), <-killed); err != nil {
		t.Errorf("the waiter was not killed: %v", err)
	}
}

func TestScriptOnStandardInput(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectOutput(t, `mkdir ../tmp; treenode cordon gpu-1
		printf '%s\n' '#!/usr/bin/env bash' '#SBATCH --gpus 2' 'cat; echo ${BASH_VERSION:+bash}$TREENODE_EACH_N >>ran; test -e go' >job.sh
		TMPDIR=$PWD/../tmp treenode submit --gpus 1 --name s --each n=1,2 <job.sh; rm job.sh`, "#SBATCH lines have no effect")
	l.must(t, "work", "treenode uncordon gpu-1; treenode wait s || touch go; treenode retry s; treenode wait s")
	l.expectRan(t, "bash1", "bash2", "bash1", "bash2")
	if got, err := os.ReadDir(l.dir + "/tmp"); err != nil || len(got) != 0 {
		t.Errorf("got the temporary files %v, %v; want none", got, err)
	}
	l.expectRejected(t, `printf 'true\r\n' | treenode submit --gpus 1`, 2, "as on Windows")
	l.expectRejected(t, `echo '#!/usr/bin/env missing' | treenode submit --gpus 1`, 1, `no program "missing"`)
}

// A job that can't note its start must not claim and release GPUs again and again.
func TestNoJobClaimsWhileOrdersCannotBeWritten(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, ".", "treenode cordon gpu-1")
	first, second := l.submitEcho(t, "1"), l.submitEcho(t, "2")
	l.awaitLog(t, second, " waiting")
	l.must(t, ".", "mv .local/state/treenode away; treenode uncordon gpu-1")
	l.awaitLog(t, first, "cannot store the job")
	l.awaitLog(t, second, "cannot store the job")
	l.must(t, ".", "treenode run --gpus 1 -- true; mv away .local/state/treenode; treenode wait echo")
	if got := l.read(second.Log); strings.Count(got, "starting on") != 1 {
		t.Errorf("got the log %q, want one start", got)
	}
}
