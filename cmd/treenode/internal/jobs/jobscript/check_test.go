package jobscript

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// inHome makes a new home with the given files, and works in it.
func inHome(t *testing.T, files map[string]string) {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("BASH_ENV", "")
	t.Chdir(home)
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// expect checks a job. want is "" for no finding, or "refused: ", "selects: " or "warning: " and a part of the message.
func expect(t *testing.T, job Job, want string) {
	t.Helper()
	report := Check(job)
	got := strings.Join(report.Warnings, "\n")
	if report.Refusal != nil {
		got = fmt.Sprint("refused: ", report.Refusal)
	} else if len(report.Selections) > 0 {
		got = "selects: " + report.Selections[0].Reason
	}
	kind, part, _ := strings.Cut(want, ": ")
	if !strings.HasPrefix(got, kind) || !strings.Contains(got, part) || (got == "") != (want == "") {
		t.Errorf("%q with the script %q: got %q, want %q", job.Args, job.Script, got, want)
	}
}

func TestInterpreterWithoutProgram(t *testing.T) {
	inHome(t, nil)
	for want, commands := range map[string][]string{
		"refused: standard input": {
			"bash", "/bin/sh -e", "bash -s 0.1", "bash -euo pipefail", "bash -l", "bash -", "bash -s -- a", "bash /dev/stdin", "bash --rcfile x",
			"python", "python3.12 -u", "python3 - a", "python -W ignore", "python -Xdev -", "env A=1 nice -n 5 bash", "timeout -k 1 5 python",
			"conda run -n lab python", "R --no-save", "julia", "/opt/julia/bin/julia", "apptainer exec --nv image.sif bash",
		},
		"refused: open only while": {"bash /dev/fd/63"},
		"warning: runs nothing":    {"bash -c python"},
		"": {
			"bash job.sh -s", "bash -eo pipefail job.sh", "bash -c true", "bash -sc true", "bash --version", "bash -- job.sh", "python -V", "python --version",
			"python -um pytest", "python -mpytest", "python -c pass", "python -W ignore x.py -", "env", "which python", "conda install python",
			"conda run -n python ls", "julia a.jl", "./julia", "build/node", "bash -c python<x.py", "bash -c cat|python",
		},
	} {
		for _, command := range commands {
			expect(t, Job{Args: strings.Fields(command)}, want)
		}
	}
	expect(t, Job{Args: []string{"bash"}, HasInput: true}, "")
}

func TestWrappedProgram(t *testing.T) {
	for command, want := range map[string]string{
		"python a.py":                        "",
		"timeout 1h nice python a.py":        "python",
		"time -o log stdbuf -o L python":     "python",
		"env -u A taskset 3 nohup python":    "python",
		"timeout 1h conda run -n lab python": "",
	} {
		if got := WrappedProgram(strings.Fields(command)); got != want {
			t.Errorf("%s: got the program %q, want %q", command, got, want)
		}
	}
}

func TestShellScripts(t *testing.T) {
	inHome(t, map[string]string{"env.sh": "SLURM_JOB_ID=1\n", "inner.sh": "cd $SLURM_SUBMIT_DIR\n", "self.sh": ". ./self.sh; bash self.sh\n"})
	t.Setenv("SLURM_TMPDIR", "/scratch")
	t.Setenv("PATH", "") // the machine may have Slurm
	for want, scripts := range map[string][]string{
		"refused: $TREENODE_JOB_ID": {
			`rm -r "scratch/$SLURM_JOB_ID"`, `work=$PWD/${SLURM_JOB_ID}`, `train --out=runs/$SLURM_JOB_ID`, `train >log-$SLURM_JOB_ID`, `mkdir $SLURM_JOBID`,
			`id=run$SLURM_JOB_ID; train out/$id`, `f() { rm -r a/$SLURM_JOB_ID; }; f`, `trap 'rm -r a/$SLURM_JOB_ID' EXIT`, `x=$(ls a/$SLURM_JOB_ID)`,
			`[ -d a/$SLURM_JOB_ID ] || rm -r a/$SLURM_JOB_ID`, `if [ -d a ]; then rm -r a/$SLURM_JOB_ID; fi`, `rm -r a/${SLURM_JOB_ID:-}`,
			`if [ -n "$SLURM_JOB_ID" ]; then echo yes; fi; export OUT=a/$SLURM_JOB_ID`, `for i in 1; do true && ls a/$SLURM_JOB_ID; done`,
			`for f in a/$SLURM_JOB_ID/*; do :; done`, `args=(--out a/$SLURM_JOB_ID)`, `a=a/$SLURM_JOB_ID; b=b/$SLURM_JOB_ID; a=.`,
			`true || exit; (exit); ls a/$SLURM_JOB_ID`, `out=a/$SLURM_JOB_ID; out+=/b; rm -r $out`, `out=$SLURM_JOB_ID; out+=/b; rm -r $out`,
			`ls a/${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}`, `[ $SLURM_PROCID -gt 5 ] && exit; rm a/$SLURM_JOB_ID`,
			`out=a/$SLURM_JOB_ID; [ -n "$DEBUG" ] && out=debug; rm -r $out`,
		},
		"refused: line 2 of the script uses $SLURM_SUBMIT_DIR": {"true\ncd $SLURM_SUBMIT_DIR || exit", "true\nd=$SLURM_SUBMIT_DIR\ncd $d"},
		"refused: inner.sh uses":                               {"bash inner.sh", "bash -c './inner.sh'"},
		"refused: --each i=FIRST..LAST": {
			`train --seed $SLURM_ARRAY_TASK_ID`, `train a/$((SLURM_ARRAY_TASK_ID / 2))`,
			`cat "a/$(sed -n "${SLURM_ARRAY_TASK_ID}p" b/list)"`, `train ${list[$SLURM_ARRAY_TASK_ID]}`, `train ${list[SLURM_ARRAY_TASK_ID]}`,
		},
		"warning: --each i=FIRST..LAST": {"cat >f <<E\na/$SLURM_ARRAY_TASK_ID\nE", `export RUN=a_$SLURM_ARRAY_TASK_ID`, `[ "$SLURM_ARRAY_TASK_ID" = 1 ] && prepare`},
		"warning: uses $SLURM_JOB_ID": {
			`if [ -n "$SLURM_JOB_ID" ]; then cd $SLURM_SUBMIT_DIR; srun rm a/$SLURM_JOB_ID; fi`, `[[ $SLURM_JOB_ID ]] && rm a/$SLURM_JOB_ID`,
			`[ -z "${SLURM_JOB_ID:-}" ] && exec train; rm a/$SLURM_JOB_ID`, `f() { rm a/$SLURM_JOB_ID; }; test -z "$SLURM_JOB_ID" || f`,
			`d=a/$SLURM_JOB_ID; if [ "$SLURM_JOB_ID" ]; then rm $d; fi`, `if [ $(hostname) = big ]; then cd a/$SLURM_JOB_ID; fi`, `cd ${D:-a/$SLURM_JOB_ID}`,
			`case $SLURM_JOB_ID in ?*) rm a/$SLURM_JOB_ID;; esac`, `train https://host/$SLURM_JOB_ID`, `d=a/$SLURM_JOB_ID; [ -d $d ] || d=.; ls $d`,
			`d=.; [ -d /big ] && d=/big/$SLURM_JOB_ID; cd $d`,
		},
		"warning: without srun":                 {"srun train", "set -e; srun train; date", "srun train || train", "srun train; code=$?; date; exit $code"},
		"refused: count as done":                {"time /missing/srun -n 1 train | tee log", "srun train; date", "aprun train; echo done"},
		"warning: #SBATCH":                      {"#SBATCH --gpus 2\n"},
		"refused: line 2 of the script ends as": {"#!/bin/bash\ntrain\r\n", "# a\r\n\r\n", "true\nif true; then\r\n:\r\nfi\r\n", "true\ncat <<E\r\na\r\nE\r\n"},
		"": {
			"# cd $SLURM_SUBMIT_DIR; srun; CUDA_VISIBLE_DEVICES=0", `echo 'a/$SLURM_JOB_ID' a/\$SLURM_JOB_ID srun`, "cat <<'E'\ncd $SLURM_SUBMIT_DIR\nE", `cd $SLURM_TMPDIR`,
			`export SLURM_JOB_ID=$TREENODE_JOB_ID; rm a/$SLURM_JOB_ID`, `for SLURM_JOB_ID in 1; do rm a/$SLURM_JOB_ID; done`, `read SLURM_JOB_ID <f; rm a/$SLURM_JOB_ID`,
			`. ~/env.sh; rm a/$SLURM_JOB_ID`, `source "$(dirname "$0")/env.sh"; rm a/$SLURM_JOB_ID`, `rm a/${SLURM_JOB_ID:-$TREENODE_JOB_ID}`,
			`unused() { rm a/$SLURM_JOB_ID; }`, `if command -v sbatch; then srun rm a/$SLURM_JOB_ID; fi`, `SLURM_SUBMIT_DIR=. bash inner.sh`, `srun() { "$@"; }; srun train`,
			`export CUDA_VISIBLE_DEVICES=${CUDA_VISIBLE_DEVICES:-0}`, `CUDA_VISIBLE_DEVICES="" train`, `echo CUDA_VISIBLE_DEVICES=$CUDA_VISIBLE_DEVICES`,
			"# a\r\ntrue # b\r\ncat <<E\nc\r\nE\necho 'd\r\n'\n", "python - <<E\npass\nE", `python "$@"`, "f() { f; f; }; f", "bash self.sh", "if then (",
			`: ${SLURM_JOB_ID:=1}; rm a/$SLURM_JOB_ID`, `id=$SLURM_JOB_ID; [ "$id" ] || id=1; rm a/$id`, `rm a/b${SLURM_JOB_ID:+/$SLURM_JOB_ID}`,
			`d=.; if [ -n "$SLURM_JOB_ID" ]; then d=a/$SLURM_JOB_ID; fi; rm $d/x`, "train\nexit 0\ncd $SLURM_SUBMIT_DIR",
		},
	} {
		for _, script := range scripts {
			expect(t, Job{Args: []string{"/bin/bash"}, Script: []byte(script)}, want)
		}
	}
}

func TestScriptIsFoundBehindACommand(t *testing.T) {
	inHome(t, map[string]string{
		"job.sh":   "#!/usr/bin/env -S bash -e\ncd $SLURM_SUBMIT_DIR\n",
		"crlf.sh":  "#!/bin/bash\r\ntrue\r\n",
		"gpu.py":   "import os\r\nos.environ['CUDA_VISIBLE_DEVICES'] = '0'\r\n",
		"task.py":  "n = os.environ.get('SLURM_ARRAY_TASK_ID', 0)\n",
		"quiet.py": "# os.environ['CUDA_VISIBLE_DEVICES'] = '0'\nif os.environ['CUDA_VISIBLE_DEVICES'] == '0': os.environ.setdefault('CUDA_VISIBLE_DEVICES', '0')\n",
		".bashrc":  "gpu() { export CUDA_VISIBLE_DEVICES=$1; }\ncd $SLURM_SUBMIT_DIR\nexport CUDA_VISIBLE_DEVICES=0\n",
		".profile": "if [ -f ~/.bashrc ]; then . \"$HOME/.bashrc\"; fi\n",
	})
	for want, commands := range map[string][]string{
		"refused: job.sh uses":             {"./job.sh", "bash|-eo|pipefail|job.sh", "env|A=1|nohup|./job.sh", "sh|-c|bash job.sh"},
		"refused: the code after -c":       {"sh|-c|cd $SLURM_SUBMIT_DIR"},
		"refused: crlf.sh ends as":         {"bash|crlf.sh", "nice|./crlf.sh"},
		"selects: line 2 of gpu.py":        {"python|-u|gpu.py", "sh|-c|python gpu.py", "uv|run|--env-file|./crlf.sh|gpu.py", "torchrun|--nproc-per-node|2|gpu.py", "python|-m|torch.distributed.run|gpu.py"},
		"selects: line 2 of ./gpu.py":      {"uv|run|./gpu.py"},
		"warning: $TREENODE_EACH_N":        {"python|task.py"},
		"selects: the command changes":     {"env|CUDA_VISIBLE_DEVICES=0|train"},
		"warning: the command uses srun":   {"srun|train"},
		"selects: line 3 of " + home(".b"): {"bash|-lc|true", "bash|-ic|true"},
		"": {
			"cat|job.sh", "bash|missing.sh", "env|SLURM_SUBMIT_DIR=.|./job.sh", "env|-C|other|./job.sh", "sh|-c|cd other; ./job.sh", "python|quiet.py",
			"bash|-c|true", "bash|--norc|-ic|true",
		},
	} {
		for _, command := range commands {
			expect(t, Job{Args: strings.Split(command, "|"), TaskVariable: "TREENODE_EACH_N"}, want)
		}
	}
	expect(t, Job{Args: []string{"bash"}, HasInput: true}, "selects: .bashrc changes")
}

func TestDataFileIsNotCheckedAsAScript(t *testing.T) {
	inHome(t, nil)
	if err := os.WriteFile("needs.txt", []byte("torch\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, Job{Args: strings.Fields("uv run --with-requirements ./needs.txt train.py")}, "")
}

func home(name string) string { return filepath.Join(os.Getenv("HOME"), name) }

func TestBashFeaturesWithoutAShebang(t *testing.T) {
	if path, _ := filepath.EvalSymlinks("/bin/sh"); filepath.Base(path) == "bash" {
		t.Skip("sh is bash")
	}
	for script, want := range map[string]string{"source env": "refused: features of bash", "source env || . ./env": "warning: features of bash", "a=(1 2)": "warning: features of bash", ". ./env": ""} {
		expect(t, Job{Args: []string{"sh"}, Script: []byte(script)}, want)
	}
}

func TestInterpreter(t *testing.T) {
	for script, want := range map[string][]string{
		"echo\n#!/bin/bash":                nil,
		"#!\necho":                         nil,
		"#! /bin/bash \necho":              {"/bin/bash"},
		"\n\t #!/bin/bash\necho":           {"/bin/bash"},
		"#!/usr/bin/env  -S python3 -u\n1": {"/usr/bin/env", "-S python3 -u"},
	} {
		if got := Interpreter([]byte(script)); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}

func TestScriptWithAMisplacedShebangGetsItsInterpreter(t *testing.T) {
	inHome(t, map[string]string{"late": "\n#!/bin/bash -e\n", "marked": "\uFEFF#!/bin/bash\n", "plain": "#!/bin/bash\n"})
	for command, want := range map[string]string{"./late a": "/bin/bash -e ./late a", "nice ./marked": "nice /bin/bash ./marked", "./plain": "./plain", "sh late": "sh late"} {
		if got := strings.Join(Check(Job{Args: strings.Fields(command)}).Args, " "); got != want {
			t.Errorf("%s: got the command %q, want %q", command, got, want)
		}
	}
}

func TestUsesOwnDirectory(t *testing.T) {
	for script, want := range map[string]bool{
		`cd "$(dirname "$0")"`: true, `cd ${0%/*}`: true, `Path(__file__).parent`: true, `echo "usage: $0"`: false, `dirname "$1"`: false,
	} {
		if got := UsesOwnDirectory([]byte(script)); got != want {
			t.Errorf("%s: got %v, want %v", script, got, want)
		}
	}
}
