package jobscript

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
)

// scriptJob returns a job for bash, or for Python if the script uses the module os.
func scriptJob(script string) Job {
	if strings.Contains(script, "os.") {
		return Job{Args: []string{"python3"}, Script: []byte(script)}
	}
	return Job{Args: []string{"bash"}, Script: []byte(script)}
}

func TestScriptThatDoesNotWait(t *testing.T) {
	inHome(t, map[string]string{"start.sh": "train &\n", ".bashrc": "agent &\n"})
	for want, scripts := range map[string][]string{
		`warning: add "wait"`: {
			"nohup train >log 2>&1 &", "train & pid=$!; disown; echo $pid >pid; exit 0", "for i in 1 2; do train $i & done", "(train &)", "train | tee log &",
			`train & echo "started at $(date)"`, "f() { train & }; f; wait; f", "bash start.sh", ". ./start.sh", "trap 'rm x' EXIT; train &",
			"say() { echo $1; }; say a; train & say b", "trap wait TERM; train &", "if true; then train & fi", "{ a & wait; } &", "train & exit; wait",
			"for i in 1 2; do train $i & sleep $gap; done", "while read i; do train $i & sleep 5m; done <list", "a & sleep 30; b & /bin/sleep 0.5; date",
			"train & sleep 2; kill -0 $! && echo started", "train & sleep 5; nvidia-smi",
			"train & sleep 3; tail log", "train & sleep 60; cat log | grep -i error; ls", "train & head -n 5 log", "train & sleep 10", "nohup train & sleep 30",
			"train & timeout 30 tail -f log", "train & sed -n 1,5p log", "train & sleep 20; echo x", "train & sleep 2m; nvidia-smi",
			`train & echo "$(wc -l <log)"`, "train & nvidia-smi -l 1 >gpu.log &", "train & sleep 20", "train & sleep 5m",
			"train & monitor & kill $!", "train & nvidia-smi -l 1 >log & sleep 5; kill -9 $!", "train & a & kill $!; b & kill $!",
			"trap 'kill $!' EXIT; train &", "trap 'kill $!' EXIT; train & sleep 5", "trap 'kill $!' TERM; train & sleep 60", "trap 'rm x' EXIT; train & sleep 60",
			"trap 'kill 0' EXIT; for i in 1 2; do train $i & sleep 30; done",
		},
		"": {
			"train & wait", "monitor & train", "monitor & exec train", "monitor & x=$(train)", "monitor & $TRAIN", `monitor & eval "$x"`, "monitor & . ./missing",
			"f() { train; }; f & f", "bash start.sh; train", "unused() { train & }", "a && b &>log", "bash -ic true",
			"train & while kill -0 $!; do sleep 1; done", "monitor & time train; kill $!",
			"train & tail -f log", "train & tail --pid=$! -n 5 -F log", "monitor & cat a b >all", "server & sleep 8h; cat log", "nvidia-smi -l 1 >log & sleep 5; cat log",
			"while sleep 1; do date; done >log & sleep 12; tail log", "server & sleep 8h; echo x", "server & sleep 30; echo x; kill $!",
			"server & grep ready log; kill $!", "case a in a) monitor & train;; b) train & ;; esac",
			"nvidia-smi -l 1 & sleep 12", "server & sleep 301", "server & p=$!; sleep 60; kill $p", "server & sleep 60; pkill server",
			"trap 'kill $(jobs -p)' EXIT; server & sleep 60", "stop() { pkill -P $$; }; trap stop INT EXIT; server & sleep 2m",
			"stop() { kill $p; }; server & p=$!; sleep 60; stop", "server & sleep 60; kill %1",
			"a & sleep 1; b & sleep 8h", "server & sleep $time", "server & sleep 30; kill $!", "train & for i in 1 2; do [ -e end ] || sleep 9; done",
			"a & p=$!; b & kill $p $!", "a & p=$!; b & kill $p; kill $!", "a & p=$!; b & kill $!; kill $p", "a & kill $!; b & kill $!", "a & b & kill %1 $!",
			"train & monitor & kill $!; wait", "stop() { kill $!; }; server & stop", "server & sleep 2; client & sleep 30; kill $!", "if [ -e x ]; then a & else b & fi; kill $!",
			"nap() { sleep 1; }; nap; train & until [ -e end ]; do nap; done", "train & while pgrep train; do date; sleep 1; done",
		},
	} {
		for _, script := range scripts {
			expect(t, scriptJob(script), want)
		}
	}
	expect(t, Job{Args: []string{"bash", "start.sh"}, HasInput: true}, `warning: add "wait"`)
	for want, reads := range map[string][]string{
		`warning: add "wait"`: {"read x <file", "echo a | read x", "read x <<<a", "while read x; do echo $x; done <log"},
		"":                    {"read -p 'Enter ends the job'", "read x </dev/tty", "read x 3<file", "read x <&3", "read x <file; read y"},
	} {
		for _, read := range reads {
			expect(t, Job{Args: []string{"bash", "-c", "server & " + read}, HasInput: true}, want)
		}
	}
}

func TestOnlyVariablesThatMatterCauseAWarning(t *testing.T) {
	inHome(t, nil)
	for want, scripts := range map[string][]string{
		"warning: $SLURM_NTASKS": {
			"echo $V; train run$V", "echo $V >file", "echo $V | train", "train $(echo $V)", "{ echo $V; } >>file", "printf -v n %d $V", "cat >file <<E\n$V\nE",
			"n=$V; m=$((n + 1)); train $m", "export N=$V", "n=$V; export n", "export n; n=$V", "set -a; n=$V", "N=$V train", "set -euo pipefail; echo $V", "echo ${V:?}",
			`[ -n "$V" ] && [ -d a ] && train`, `[ -z "${V:-}" ] && exit`, "f() { echo $V; }; f; train $(f)", `a=($V); a+=(b); train "${a[@]}"`,
			`n=$V; [ -d a ] && n=1; train $n`, `print(os.environ["V"])`, `n = int(os.getenv("V"))`, `f(os.environ["V"], 1)`,
		},
		"": {
			`echo "tasks: $V"`, "/bin/echo $V", `printf '%s\n' $V >&2`, "cat <<E\n$V\nE", "echo $((V + 1))", "n=$V; echo $n", `log() { echo "$(date) $*"; }; log $V`,
			"train ${V:-1} ${V-1} ${V:+-n $V}", ": ${V:=1}; train $V", "set -u; echo ${V:-}", "n=$V; train ${n:-1}",
			`if [ -z "$V" ]; then V=$(nproc); fi; train $V`, `if [[ -n $V ]]; then n=$V; else n=1; fi; train $n`, `[ "$V" ] && echo $V`,
			`n = os.environ.get("V", 1)`, `n = os.getenv("V") or 1`, `print(os.getenv("V"))`, "if 'V' in os.environ:\n n = os.environ['V']",
		},
	} {
		for _, script := range scripts {
			expect(t, scriptJob(strings.ReplaceAll(script, "V", "SLURM_NTASKS")), want)
		}
	}
}

func TestArrayIndexIsSetOrWarnedOf(t *testing.T) {
	inHome(t, nil)
	for _, script := range []string{
		"train ${a[$V]}", "train ${a[V]}", "cd runs/$V", "i=$((V % 3))", "echo $V", "case $V in 0) a;; esac", "if [ $V -eq 0 ]; then a; fi", `[[ $V == 0 ]] && a`,
		"train ${V:?}", "train ${a[@]:$V:1}", "if (( V )); then a; fi", `i = int(os.environ["V"])`, `i = int(os.getenv("V"))`,
		"train ${V:-0}", ": ${V:=0}", `if [ -n "$V" ]; then train $V; fi`, `[[ -z $V ]] && exit; train $V`, `[ "$V" = "" ] && V=0; train $V`,
		`i = os.getenv("V", 0)`, "if os.getenv('V'):\n i = os.environ['V']",
	} {
		job := scriptJob(strings.ReplaceAll(script, "V", IndexVariable))
		job.TaskVariable = "TREENODE_EACH_N"
		for _, job.HasIndex = range []bool{true, false} {
			got := Check(job)
			if (got.IndexNames != nil) != job.HasIndex || strings.Contains(fmt.Sprint(got.Warnings, got.Refusal), job.TaskVariable) == job.HasIndex {
				t.Errorf("%s, in a sweep of numbers %v: got %+v, want an index in such a sweep, and advice otherwise", script, job.HasIndex, got)
			}
		}
	}
}

func TestPassedValueDoesNotReplaceDefaultIndex(t *testing.T) {
	inHome(t, nil)
	for script, want := range map[string]bool{
		"fold=${V:-0}; train $fold":         false,
		": ${V:=0}; train $V":               false,
		"echo $V; train ${V:-0}":            false,
		"fold=$V; train ${fold:-0}":         false,
		`if [ -n "$V" ]; then train $V; fi`: false,
		`i = os.getenv("V", 0)`:             false,
		"train $V":                          true,
		"fold=$V; train $fold":              true,
		"train ${V:?}":                      true,
		`i = int(os.environ["V"])`:          true,
	} {
		for _, inArgument := range []bool{true, false} {
			text := strings.ReplaceAll(script, "V", IndexVariable)
			if !inArgument {
				text += "\nevaluate $TREENODE_EACH_SEED"
			}
			job := scriptJob(text)
			job.TaskVariable, job.HasIndex = "TREENODE_EACH_SEED", true
			job.Placeholders = []Placeholder{{Name: "seed", Variable: job.TaskVariable, IsUsed: inArgument}}
			if got := Check(job); (got.IndexNames != nil) != want || got.Refusal != nil {
				t.Errorf("%q: got the indexes %q and the refusal %v, want an index: %t, and no refusal", text, got.IndexNames, got.Refusal, want)
			}
		}
	}
}

func TestValueThatALaterScriptTakesDoesNotReplaceDefaultIndex(t *testing.T) {
	inHome(t, map[string]string{"train.sh": "train $1 $TREENODE_EACH_SEED", "train.py": `seed = os.environ["TREENODE_EACH_SEED"]`})
	for _, command := range []string{"bash train.sh", "python3 train.py"} {
		job := scriptJob("fold=${" + IndexVariable + ":-0}\n" + command + " $fold")
		job.TaskVariable, job.HasIndex = "TREENODE_EACH_SEED", true
		job.Placeholders = []Placeholder{{Name: "seed", Variable: job.TaskVariable}}
		if got := Check(job); got.IndexNames != nil || got.Refusal != nil {
			t.Errorf("%s: got the indexes %q and the refusal %v, want neither", command, got.IndexNames, got.Refusal)
		}
	}
}

func TestScriptAfterCdIsReadButNotRefused(t *testing.T) {
	inHome(t, map[string]string{"task.sh": "train runs/$" + IndexVariable})
	for dir, want := range map[string]bool{"~": true, ".": true, "$PWD": true, "other": false, "$1": false, "$1/..": false} {
		job := scriptJob("cd " + dir + " && bash task.sh")
		if err := Check(job).Refusal; err != nil {
			t.Errorf("cd %s: got %v, want no refusal", dir, err)
		}
		job.HasIndex = true
		if got := Check(job).IndexNames != nil; got != want {
			t.Errorf("cd %s: got an index %v, want %v", dir, got, want)
		}
	}
}

func TestRefusalHasEachFindingOnce(t *testing.T) {
	report := Check(scriptJob("cd $SLURM_SUBMIT_DIR; mkdir $SLURM_JOB_ID; srun train a/$SLURM_JOB_ID $SLURM_NTASKS"))
	got := fmt.Sprint(report.Refusal, report.Warnings)
	for _, want := range []string{"$SLURM_SUBMIT_DIR", "$SLURM_JOB_ID", "$SLURM_NTASKS", "uses srun"} {
		if strings.Count(got, want) != 1 {
			t.Errorf("got %q, want %s once", got, want)
		}
	}
}

func TestAbsolutePaths(t *testing.T) {
	inHome(t, nil)
	for want, scripts := range map[bool][]string{
		true:  {`os.chdir(os.path.expanduser("~/p"))`, "cd ~/p", `cd "$HOME/p" || exit`, "pushd ${HOME}/p", "d=~/p; cd -P $d", "cd; cd p", "cd ~ && cd p", "cd ${DIR:-$HOME/p}", "cd ~/p/$1", "train --code=$HOME/p"},
		false: {"cd p", "cd $PWD/p", `cd "$(dirname "$0")/p"`, "# cd ~/p", "echo ~/p", "cd ~/p$1"},
	} {
		for _, script := range scripts {
			if got := Check(scriptJob(script)).Paths; slices.ContainsFunc(got, func(p Path) bool { return p.Place == "line 1 of the script" && p.Path == home("p") }) != want {
				t.Errorf("%s: got %v, want ~/p among them: %v", script, got, want)
			}
		}
	}
}

func TestGraceWarning(t *testing.T) {
	inHome(t, map[string]string{"exec.sh": "cd a\nexec train\n", "plain": "#!/usr/bin/env bash\nexec >log\ntrain\n"})
	for want, commands := range map[bool][]string{
		true:  {"x|sh|-c|train; score", "x|bash|/in-image", "x|./job.sh", "x|/w/plain", "--entrypoint|bash|x|-c|a && b", "x|env|A=1|sh|/w/plain"},
		false: {"x", "x|bash", "x|python|a.py", "x|sh|-c|cd a && exec train", "x|sh|/w/exec.sh", "-w|/w|x|./exec.sh", "x|sh|-c|trap save TERM; train & wait"},
	} {
		for _, line := range commands {
			command, err := container.Parse(strings.Split("docker|run|-v|.:/w|"+line, "|"))
			if err != nil {
				t.Fatal(err)
			}
			if got := GraceWarning(command); (got != "") != want {
				t.Errorf("%s: got %q, want a warning: %v", line, got, want)
			}
		}
	}
}

func TestPausesOfScriptThatDoesNotWait(t *testing.T) {
	for script, want := range map[string]time.Duration{
		"train; board & sleep 2":                  2 * time.Second,
		"train & sleep 2m; tail log":              2 * time.Minute,
		"a & sleep 30; b & sleep 30":              maxStagger,
		"train & sleep 20":                        20 * time.Second,
		"a & sleep 300; b &":                      maxStagger,
		"for i in 1 2; do train & sleep 30; done": maxStagger,
		"server & sleep 5; train; board &":        0,
		"train; (sleep 5; board) &":               0,
	} {
		if got := Check(Job{Args: []string{"sh", "-c", script}}).Pauses; got != want {
			t.Errorf("%s: got %v, want %v", script, got, want)
		}
	}
}

func TestReportOfASweepHasTheFindingsOfAllJobs(t *testing.T) {
	first := errors.New("first")
	var got Report
	got.Add(Report{Warnings: []string{"a"}, Paths: []Path{{Path: "/a"}}})
	containers := Check(Job{Args: []string{"sudo", "docker", "run", "x"}}).Daemons
	got.Add(Report{Refusal: first, Warnings: []string{"a", "b", "c"}, IndexNames: []string{"i"}, Daemons: containers})
	got.Add(Report{Refusal: errors.New("second"), Paths: []Path{{Path: "/b"}}})
	want := Report{
		Refusal: first, Warnings: []string{"a", "b", "c"}, IndexNames: []string{"i"},
		Paths: []Path{{Path: "/a"}, {Path: "/b"}}, Daemons: containers,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestStartupFilesOfAShell(t *testing.T) {
	inHome(t, map[string]string{".bash_login": "", ".profile": ""})
	t.Setenv("ZDOTDIR", "")
	t.Setenv("BASH_ENV", home("bash-env"))
	t.Setenv("ENV", home("env"))
	for command, want := range map[string]string{
		"bash": "bash-env", "bash --login": ".bash_login bash-env", "bash --noprofile -l": "bash-env", "bash -il": ".bash_login",
		"bash --rcfile ~/rc -i": "rc", "sh": "", "sh -il": ".profile env",
		"zsh": ".zshenv", "zsh -l": ".zshenv .zprofile .zlogin", "zsh -i": ".zshenv .zshrc",
	} {
		args := strings.Fields(command)
		var names []string
		for _, path := range startupPaths(args[0], shellOptions(args[1:])) {
			if !strings.HasPrefix(path, "/etc/") {
				names = append(names, filepath.Base(path))
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: got the files %q, want %q", command, got, want)
		}
	}
}

func TestAdviceForVariablesOfSlurm(t *testing.T) {
	for name, want := range map[string]string{
		"ARRAY_JOB_ID": "differs for each job", "RESTART_COUNT": "TREENODE_PART - 1", "TMPDIR": "mktemp", "JOB_NODELIST": "hostname",
		"NNODES": "use 1", "LOCALID": "use 0", "JOB_GPUS": gpuVariable, "CPUS_PER_TASK": "--cpus", "MEM_PER_NODE": "--mem",
		"GPUS_ON_NODE": "--gpus", "JOB_NAME": "--name", "SUBMIT_DIR": `SLURM_SUBMIT_DIR="$PWD" at the top`, "CLUSTER_NAME": "no equivalent",
	} {
		if got := newChecker(Job{}).equivalent(gap{name: "SLURM_" + name}); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want advice with %q", name, got, want)
		}
	}
}
