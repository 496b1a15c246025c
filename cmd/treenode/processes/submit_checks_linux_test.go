package processes

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// addRemoteMachine adds gpu-2, with an ssh that runs its command here. That ssh does not respond while the file "hang"
// exists, logs in with a Kerberos ticket, and passes the request through the sed script "hidden".
func (l *submitLab) addRemoteMachine(t *testing.T) {
	t.Helper()
	l.must(t, ".", `"$FAKE_MACHINE" "$PWD/gpu-2" gpu-2 1; : >hidden
echo '#!/bin/sh' >bin/ssh; cat >>bin/ssh <<'END'
cd "$HOME"
if [ -e hang ]; then touch work/hanging; exec sleep 60; fi
echo 'Authenticated to gpu-2 (via proxy) using "gssapi-with-mic".' >&2
sed -u -f hidden | TREENODE_RUN_DIR=$HOME/gpu-2/run treenode submit --accept
END
chmod +x bin/ssh`)
}

// hide makes the given directories of the home, and no others, appear to be missing on gpu-2. That machine looks for their
// paths with the prefix "/no".
func (l *submitLab) hide(t *testing.T, dirs ...string) {
	t.Helper()
	var script []byte
	for _, dir := range dirs {
		path := filepath.Join(l.dir, dir)
		path = path[:len(path)/3*3] // so that its base64 is a prefix of the base64 of longer paths
		encode := base64.StdEncoding.EncodeToString
		script = fmt.Appendf(script, "s|\"%s|\"%s|g\n", encode([]byte(path)), encode([]byte("/no"+path)))
	}
	if err := os.WriteFile(l.dir+"/hidden", script, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSubmitRejectsInvalidLeaseWhileGPUIsFree(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectRejected(t, "treenode submit --gpus 1 --lease 5500ms -- true", 3, "whole number of seconds")
}

func TestSubmitRejectsAtOnce(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", `treenode cordon gpu-1; treenode limit set --every-user duration=1h
		echo true >plain.sh; echo true >ready.sh; echo '#!/missing/python' >orphan.py; chmod +x ready.sh orphan.py`)
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--gpus 1 --wait 0 -- true", 122, "cordon"},
		{"--gpus 2 -- true", 122, "never"},
		{"--gpus 1 --user ann --for 2h -- true", 1, "may last at most 1h: use --for 1h or less"},
		{"--gpus 1 -o json -- true >/dev/full", 1, "could not be printed"},
		{"--gpus 1 --log missing/log -- true", 2, "no such file"},
		{"--gpus 1 --log -- true", 2, "--log: the value is missing"},
		{"--gpus 1 -- ready.sh", 1, "write ./ready.sh"},
		{"--gpus 1 -- ./plain.sh", 1, "chmod +x ./plain.sh"},
		{"--gpus 1 -- ./orphan.py", 1, `no machine can run the command; for example, gpu-1 is left out: it has no program "/missing/python"`},
	} {
		l.expectRejected(t, "treenode submit "+c.args, c.code, c.want)
	}

	// The waiter finds that no machine has two GPUs.
	const warning = "only the last of several values counts"
	if got := l.expectRejected(t, "treenode submit --gpus 1 --gpus 2 -- true", 122, warning); strings.Count(got, warning) != 1 {
		t.Errorf("got the messages %q, want the warning once", got)
	}

	for _, args := range []string{"--gpus 2", "--gpus 1 --wait 0"} {
		code := func(command string) string {
			var report struct{ Error struct{ Code string } }
			stdout, stderr, _ := l.sh("work", "treenode "+command+" -o json "+args+" -- true")
			if err := json.Unmarshal([]byte(stdout+stderr), &report); err != nil || report.Error.Code == "" {
				t.Errorf("%s %s: got %q and %q, want an error as JSON", command, args, stdout, stderr)
			}
			return report.Error.Code
		}
		if got, want := code("submit"), code("run"); got != want {
			t.Errorf("%s: got the code %q, want %q, as from run", args, got, want)
		}
	}

	l.awaitNoWaiter(t)
	for _, j := range l.records(t, "") {
		if !j.Ended() {
			t.Errorf("got the job %+v, want none that waits", j)
		}
	}
}

func TestInterruptedSubmitLeavesNothing(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.addRemoteMachine(t)
	l.must(t, ".", "touch hang")
	interrupt := syscall.SIGINT
	if signal.Ignored(interrupt) { // as in a script's background job, and submit would then ignore it too
		interrupt = syscall.SIGTERM
	}
	for _, sig := range []syscall.Signal{interrupt, syscall.SIGKILL} {
		cmd := exec.CommandContext(t.Context(), self(t), "submit", "--gpus", "1", "--", "touch", "ran")
		cmd.Dir, cmd.Env = l.dir+"/work", l.env
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		l.awaitFile(t, "hanging")
		_ = cmd.Process.Signal(sig)
		if err := cmd.Wait(); err == nil {
			t.Errorf("%v: got exit code 0, want a failure", sig)
		}
		l.awaitNoWaiter(t)
		if got := l.must(t, "work", "rm hanging; ls -A"); got != "" {
			t.Errorf("%v: got the files %q, want none", sig, got)
		}
		if got := l.records(t, ""); len(got) != 0 {
			t.Errorf("%v: got the jobs %+v, want none", sig, got)
		}
	}
}

func TestSubmittedJobSurroundings(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 4)
	l.must(t, "work", "treenode cordon gpu-1; mkdir one two tmp gone; ln -s one current")
	const showTemp = ` treenode submit --gpus 1 -o json -- sh -c 'echo "[${TMPDIR-unset}]"'`
	const showLimits = `treenode submit --gpus 1 -o json -- sh -c 'echo "[$(ulimit -Sn) $(ulimit -Sf) $(ulimit -St)]"'`
	const showTuning = `echo "[$(cat /proc/self/timerslack_ns) ${GOMAXPROCS-unset}]"`
	cases := []struct {
		name, script, want string
		job                submittedJob
	}{
		{name: "limits", script: "ulimit -Sn 200; ulimit -Sf 5000; ulimit -St 600; " + showLimits, want: "\n[200 5000 600]\n"},
		{name: "limits of another job", script: showLimits, want: l.must(t, ".", `echo "[$(ulimit -Sn) $(ulimit -Sf) $(ulimit -St)]"`)},
		{
			name: "link", want: fmt.Sprintf("\n%s/work/one\n%[1]s/work/one\n", l.dir),
			script: `cd current; treenode submit --gpus 1 --log ../link.log -o json -- sh -c 'pwd -P; printenv PWD' | sed 's|\.\./||'`,
		},
		{name: "settings of the job's own processes", script: "treenode submit --gpus 1 -o json -- sh -c '" + showTuning + "'", want: l.must(t, ".", showTuning)},
		{name: "TMPDIR", script: "TMPDIR=$PWD/tmp" + showTemp, want: "\n[" + l.dir + "/work/tmp]\n"},
		{name: "missing TMPDIR", script: "TMPDIR=$PWD/gone" + showTemp, want: "\n[unset]\n"},
	}
	for i, c := range cases {
		cases[i].job = l.submit(t, c.script)
	}
	l.must(t, "work", "rm current; ln -s two current; rmdir gone; treenode uncordon gpu-1")
	for _, c := range cases {
		l.awaitEnd(t, c.job, "exit code 0")
		if got := l.read(c.job.Log); !strings.Contains(got, c.want) {
			t.Errorf("%s: got the log %q, want one with %q", c.name, got, c.want)
		}
	}
	l.awaitLog(t, cases[len(cases)-1].job, "TMPDIR is not set, because this machine has no "+l.dir+"/work/gone")
}

func TestChangedScriptIsReported(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	const script = `treenode submit --gpus 1 -o json -- sh -c '. "./$0"' job.sh 2>../messages` // this script is not stored
	l.must(t, "work", "treenode cordon gpu-1; echo 'echo old >>ran' >job.sh")
	first := l.submit(t, script)
	l.must(t, "work", "echo 'echo new >>ran' >job.sh")
	second := l.submit(t, script)
	want := "warning: " + l.dir + "/work/job.sh has changed since the submission of 1 waiting job (" + first.ID + ")"
	if got := l.read("../messages"); strings.Count(got, want) != 1 {
		t.Errorf("got the messages %q, want %q once", got, want)
	}
	third := l.submit(t, script)
	if got := l.read("../messages"); strings.Contains(got, "has changed") {
		t.Errorf("got the messages %q at the next submission, want no further warning", got)
	}
	l.must(t, ".", "treenode uncordon gpu-1")
	for _, c := range []struct {
		job  submittedJob
		want int
	}{{first, 1}, {second, 0}, {third, 0}} {
		l.awaitEnd(t, c.job, "exit code 0")
		if got := strings.Count(l.read(c.job.Log), "job.sh has changed since the job was submitted"); got != c.want {
			t.Errorf("%s: got %d warnings, want %d", c.job.Log, got, c.want)
		}
	}
	l.expectRan(t, "new", "new", "new")
}

func TestJobWaitsForItsDirectory(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", "treenode cordon gpu-1; mkdir mount")
	j := l.submit(t, `cd mount; treenode submit --gpus 1 --log "$HOME/work/log" -o json -- sh -c 'echo 1 >>../ran'`)
	j.Log = "log"
	l.must(t, "work", "mv mount away; treenode uncordon gpu-1")
	l.awaitLog(t, j, "the submitting machine has lacked the directory "+l.dir+"/work/mount")
	l.must(t, "work", "mv away mount")
	l.awaitEnd(t, j, "exit code 0")
	l.expectRan(t, "1")
}

func TestMachineIsLeftOutUntilItHasTheFiles(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.addRemoteMachine(t)
	l.must(t, ".", `treenode cordon gpu-1; mkdir scratch tools shells
		ln -s /bin/sh tools/tool; ln -s /bin/sh shells/shell; echo "#!$PWD/shells/shell" >work/script; chmod +x work/script`)
	l.hide(t, "scratch", "tools", "shells")
	var jobs []submittedJob
	for _, c := range []struct{ dir, command, want string }{
		{"scratch", "true", "it does not see the same /no" + l.dir + "/scratch"},
		{"work", "~/tools/tool -c true", "it has no /no" + l.dir + "/tools/tool"},
		{"work", "./script", "it has no /no" + l.dir + "/shells/shell"},
	} {
		j := l.submit(t, "cd ../"+c.dir+"; treenode submit --gpus 1 -o json -- "+c.command)
		j.Log = filepath.Join("..", c.dir, j.Log)
		if !slices.Equal(j.Machines, []string{"gpu-1"}) || len(j.LeftOut) != 1 || !strings.HasPrefix(j.LeftOut[0], "gpu-2 is left out: "+c.want) {
			t.Errorf("%s: got %+v, want gpu-1, and gpu-2 left out because %s", c.command, j, c.want)
		}
		jobs = append(jobs, j)
	}
	l.hide(t)
	for _, j := range jobs {
		l.awaitEnd(t, j, "exit code 0")
		l.awaitLog(t, j, "got gpu-2_")
	}
}

func TestSubmitWarnsOfKerberosLogin(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.addRemoteMachine(t)
	j := l.submit(t, "treenode submit --gpus 1 -o json -- true 2>messages")
	if got, want := l.read("messages"), "warning: ssh logs in to gpu-2 only with your Kerberos ticket"; strings.Count(got, want) != 1 {
		t.Errorf("got the messages %q, want %q once", got, want)
	}
	l.awaitEnd(t, j, "exit code 0")
}
