package jobscript

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

// expandGPUs writes out the name of the variable that selects GPUs.
func expandGPUs(script string) string { return strings.ReplaceAll(script, "CVD", gpuVariable) }

func TestShellScriptThatSelectsGPUs(t *testing.T) {
	inHome(t, map[string]string{"env.sh": expandGPUs("export CVD=1\n"), "on.sh": expandGPUs("CVD=$1 train\n")})
	for want, scripts := range map[string][]string{
		"selects: changes": {
			"export CVD=0", "CVD=0,1 train", "env CVD=1 train", "unset CVD", "env -u CVD train", `export "CVD=0"`, "export ROCR_VISIBLE_DEVICES=0", ". ./env.sh",
			"g=2; CVD=$g train", "CVD=$GIVEN train", "CVD=${GPU:-0} train", "bash on.sh 1", "for g in 0 1; do CVD=$g train & done; wait", "CVD=$(pick) train",
			"echo $CVD; CVD=$(pick) train", "n=$(count $CVD); g=0; CVD=$g train", "f() { CVD=$1 train; }; f 0", "if [ ! -e model ]; then CVD=0 train; fi",
			`if [ -n "$GIVEN" ]; then export CVD=$GIVEN; fi`, `[ -n "$SLURM_JOB_ID" ] || export CVD=0`, `case $GIVEN in 1) a;; 3) CVD=0 b;; esac`,
			`[ $GIVEN -gt 2 ] && export CVD=0`, `[ $# -eq 0 ] && export CVD=0`, "for m in a b; do case $m in a) CVD=0 a;; esac; done",
			"(( GIVEN )) && export CVD=0", "if (( ! DEBUG )); then CVD=0 a; fi", "n=0; (( n++ )); (( n > 0 )) && export CVD=0",
			"n=$(count $CVD); for i in $(seq 0 $((n - 1))); do port=$((9000 + i)); CVD=$i a & done; wait", "n=$(count $CVD); for ((i = 0; i < n; i++)); do env CVD=$i a; done",
			`own=(${CVD//,/ }); for i in "${!own[@]}"; do bash on.sh $i; done`, "n=$(count $CVD); g=$((RANDOM % n)); CVD=$g a",
			"own=(${CVD//,/ }); CVD=$((RANDOM % ${#own[@]})) a", "n=$(count $CVD); export CVD=$(seq -s, 0 $n)",
			"n=$(count $CVD); f() { local g=${1:-0}; CVD=$g a; }; for i in {0..3}; do f $i; done",
			"n=$(count $CVD); a=(0 1); for i in 0 1; do CVD=$((a[i])) a; done", "n=$(count $CVD); a=({0..3}); g=${a[$1]}; CVD=$g a",
			`n=$(count $CVD); a=("0,1" "2,3"); for g in "${a[@]}"; do CVD=$g a; done`,
			"deepspeed --num_gpus=1 a.py", "deepspeed --master_port 1 --include localhost:0 a.py", "deepspeed --no_local_rank -e localhost:1 a.py", "ds $more -i localhost:$1 a.py",
			"deepspeed --num_gpus $(count $CVD) --module a", `o="--num_gpus 2"; deepspeed $o a.py`, `c="deepspeed --num_gpus 2 a.py"; eval $c`, "deepspeed --hostfile env.sh a.py",
			"accelerate launch --multi_gpu --gpu_ids 0,1 a.py", "conda run -n e python -m accelerate.commands.launch --gpu-ids=1 -m a",
		},
		"selects: starts a container": {
			"docker run --rm --gpus all x", "sudo docker run --gpus=1 x", `docker run --gpus '"device=0"' x`, "podman run --device nvidia.com/gpu=all x",
			"docker run --runtime=nvidia x", "nvidia-docker run x", "docker run --gpus all -e CVD=0 x", "docker run --device /dev/kfd --device /dev/dri x",
			`o="--gpus all"; docker run $o x`, `docker run -e A="a b" --gpus all x`, "docker run --rm $(options) --gpus all x",
			"apptainer exec --nv --cleanenv a.sif train", "singularity run -C --nv docker://x", "timeout 1h /opt/bin/apptainer exec --compat --nv a.sif train",
		},
		"warning: changes": {
			"while getopts g: o; do case $o in g) export CVD=$OPTARG;; esac; done", "command -v sbatch || export CVD=0", "saved=$CVD; unset CVD",
			`if [ "$CVD" = 7 ]; then export CVD=0; fi`, "[ -v CVD ] || export CVD=0",
			`while [ $# -gt 0 ]; do case $1 in --debug) export CVD=0;; esac; shift; done`,
			`if [ "$(hostname)" = laptop ]; then export CVD=0; fi`, "case $HOSTNAME in laptop*) CVD=0 a;; esac",
		},
		"": {
			`[ -n "$TREENODE_JOB_ID" ] || export CVD=0`,
			"# export CVD=0", "CVD= train", "CVD=-1 train", "export CVD=$GPU", "g=-1; CVD=$g train", "bash on.sh -1", "echo CVD=0", "unused() { CVD=0 a; }", "exit; CVD=0 a",
			"export CVD=${CVD:-0}", `if [ -z "$CVD" ]; then export CVD=0; fi`, `[[ -n ${CVD+x} ]] || CVD=0`, "own=$CVD; CVD=$own train", "bash on.sh $CVD",
			`IFS=, read -ra gpus <<<"$CVD"; for i in 0 1; do CVD=${gpus[i]} train & done; wait`, "for g in ${CVD//,/ }; do CVD=$g train; done",
			`if [ "$DEBUG" = 1 ]; then export CVD=0; fi`, `[ -n "$1" ] && export CVD=0`, `case $1 in local) CVD=0;; *) ;; esac`, "export HIP_VISIBLE_DEVICES=0",
			`if [ -n "$GIVEN" ]; then a; else CVD=0 a; fi`, "CVD=0 treenode run --gpus 1 -- train", "env CVD=0 treenode run --gpus 1 -- train",
			`docker run --gpus "\"device=$NVIDIA_VISIBLE_DEVICES\"" x`, "docker run --gpus all -e CVD x", "docker run --gpus all -e CVD=$CVD x", "docker run x train --gpus 1",
			"docker run --gpus all x treenode run -- train", "docker run --gpus all x nvidia-smi", "docker -H ssh://other run --gpus all x",
			"docker run --runtime nvidia -e NVIDIA_VISIBLE_DEVICES x", "docker run $(image) --gpus 1", "CVD=0 nvidia-smi",
			"apptainer exec --nv a.sif train -e 1", "apptainer exec -e a.sif train", "apptainer exec --nv -e --env CVD=$CVD a.sif train",
			`export APPTAINERENV_CVD="$CVD"; apptainer exec --nv -e a.sif train`,
			`debug=0; if [ $debug -eq 1 ]; then export CVD=0; fi`, `[[ $# -gt 0 ]] && export CVD=0`,
			"(( DEBUG )) && set -x; if (( DEBUG )); then export CVD=0; fi", "(( $GIVEN > 3 )) && export CVD=0", "CVD=0 echo start",
			"own=(${CVD//,/ }); for i in $(seq 0 1); do CVD=${own[$((i % 2))]} a; g=$(echo $CVD | cut -d, -f$i); CVD=$g a; done",
			`set -- ${CVD//,/ }; for i in $(seq $#); do CVD=${!i} a & done; wait`, "own=(${CVD//,/ }); for i in 0 1; do CVD=$((own[i])) a; done",
			`a=(0 1); IFS=, read -ra a <<<"$CVD"; CVD=$((a[0])) a`, "a=(); for g in ${CVD//,/ }; do a+=($g); done; CVD=${a[0]} a", "a=(0 0); a[0]=$CVD; CVD=${a[0]} a",
			"if probe; then a=(${CVD//,/ }); else a=(0 1); fi; CVD=${a[0]} a", "own=(${CVD//,/ }); order=(1 0); CVD=$((own[order[0]])) a; CVD=${own[${order[1]}]} a",
			"for g in ${CVD//,/ }; do port=$((9000 + g)); CVD=$g a; done", "own=(${CVD//,/ }); f() { CVD=$2 a $1; }; for i in 0 1; do f $i ${own[i]}; done",
			"deepspeed a.py --num_gpus 1", "deepspeed --module a --num_gpus 1", "deepspeed $script -e 5", "deepspeed --num_gpus -1 --num_nodes 1 --hostfile none a.py",
			"deepspeed --include localhost:${CVD:-0} a.py", "accelerate launch --gpu_ids all a.py --gpu_ids 0", "accelerate launch --gpu_ids=$CVD a.py", "python a.py -m deepspeed -i 1",
		},
	} {
		for _, script := range scripts {
			expect(t, Job{Args: []string{"bash"}, Script: []byte(expandGPUs(script)), Env: []string{"GIVEN=3", gpuVariable + "=5"}}, want)
		}
	}
}

func TestAccelerateConfigurationThatSelectsGPUs(t *testing.T) {
	inHome(t, map[string]string{"two.yaml": "debug: false\ngpu_ids: 0,1\n", "one.json": "{\n  \"gpu_ids\": \"1\"\n}", "all.yaml": "# gpu_ids: 0\ngpu_ids: all\n"})
	const dir = ".cache/huggingface/accelerate"
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(dir+"/default_config.yaml", []byte("gpu_ids: '0'\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for want, scripts := range map[string][]string{
		"selects: (gpu_ids in two.yaml)": {"accelerate launch --config_file two.yaml a.py", "c=two.yaml; accelerate-launch --config-file=$c -m a b"},
		"selects: (gpu_ids in one.json)": {"python -m accelerate.commands.launch --config_file one.json a.py"},
		"selects: default_config.yaml":   {"accelerate launch a.py", "accelerate launch a.py --config_file all.yaml"},
		"warning: changes":               {`sed -i "s/0,1/$CVD/" two.yaml; accelerate launch --config_file two.yaml a.py`},
		"": {
			"accelerate launch --config_file all.yaml a.py --config_file two.yaml", "accelerate launch --gpu_ids all --config_file two.yaml a.py", "accelerate env",
			"accelerate launch --config_file $(pick) a.py", "accelerate launch $(options) a.py", "accelerate launch --cpu a.py", "export HF_HOME=hf; accelerate launch a.py",
			"export XDG_CACHE_HOME=cache; accelerate launch a.py",
		},
	} {
		for _, script := range scripts {
			expect(t, Job{Args: []string{"bash"}, Script: []byte(expandGPUs(script)), Env: []string{"HOME=" + os.Getenv("HOME")}}, want)
		}
	}
}

func TestDefaultGPUMattersOnlyInAJobWithoutGPUs(t *testing.T) {
	for script, want := range map[string]string{
		"export CVD=${CVD:-0}": "selects: changes", `[ -z "$CVD" ] && CVD=0`: "selects: changes", "export CVD=${CVD-0}": "", "export CVD=$CVD": "",
	} {
		expect(t, Job{Args: []string{"bash"}, Script: []byte(expandGPUs(script)), LacksGPUs: true}, want)
	}
}

func TestRefusalNamesAllLinesThatSelectGPUs(t *testing.T) {
	got := Check(scriptJob(expandGPUs("CVD=0 a\nCVD=1 a\ndeepspeed --num_gpus 2 a.py"))).Selections
	if want := "also in line 2 of the script, also in line 3 of the script (deepspeed --num_gpus)"; len(got) != 1 || !strings.HasSuffix(got[0].Reason, want) {
		t.Errorf("got %v, want one reason that ends with %q", got, want)
	}
}

func TestOnlyATestForATerminalExcusesTheRestOfAFile(t *testing.T) {
	for guard, want := range map[string]string{
		"case $- in *i*) ;; *) return;; esac": "warning", `[ -z "$PS1" ] && return`: "warning", "if [[ $- != *i* ]]; then return; fi": "warning",
		`[ -n "$LOADED" ] && return`: "selects", `PS1=a; [ -z "$PS1" ] && return`: "selects",
	} {
		inHome(t, map[string]string{".profile": ". ~/.bashrc\n", ".bashrc": guard + expandGPUs("\nexport CVD=0\n")})
		expect(t, Job{Args: []string{"bash", "-lc", "true"}}, want+": .bashrc changes")
		expect(t, Job{Args: []string{"bash", "-c", "source ~/.bashrc"}}, want+": .bashrc changes")
		expect(t, Job{Args: []string{"bash", "-ic", "true"}}, "selects: .bashrc changes")
	}
}

func TestUnreadableLineHidesNoOtherLine(t *testing.T) {
	for _, line := range []string{
		"declare -A rate=([llama-3.1-8b]=1e-4 [qwen2.5-7b]=2e-4)", "declare -A rate=(\n" + strings.Repeat("[a-1.5]=1\n", 200) + ")", "n=$((cd / && ls) | wc -l)",
		"if [ ${rate[a-1.5]} ]; then\n((cd a; b) | c)\nfi", "a() {\necho ${a b}\n}", "case $1 in\na) b ${r[v1.5]};;\nesac", "a <your path> \\\n--b <c>",
	} {
		expect(t, scriptJob(line+expandGPUs("\nexport CVD=0")), "selects: changes")
		expect(t, scriptJob("cd $PBS_O_WORKDIR\n"+line), "refused: line 1 of")
		expect(t, scriptJob("monitor &\n"+line+"\ntrain"), "")
	}
	expect(t, scriptJob("declare -A r=([a-1.5]=1); cd $PBS_O_WORKDIR"), "refused: for a path")
	expect(t, scriptJob("cd $PBS_O_WORKDIR # f\xfcr Ann"), "refused: for a path")
	expect(t, scriptJob("a ${a b} $PBS_JOBID"), "warning: not set here")
}

func TestPythonScriptThatSelectsGPUs(t *testing.T) {
	for want, scripts := range map[string][]string{
		"selects: changes": {
			`os.environ["CVD"] = "0, 1" # mine`, "if __name__ == '__main__':\n    os.environ['CVD'] = args.gpu", "def main():\n  if a:\n    b()\n  os.environ['CVD']='1'",
			"os.environ['CVD'] = str(n-1)", "own = os.environ['CVD']\nos.environ['CVD'] = str(rank % len(own))",
			"n = count(os.environ['CVD'])\nos.environ['CVD'] = ','.join(map(str, range(n)))",
			"n = count(os.environ['CVD'])\nos.environ['CVD'] = ','.join([str(i) for i in range(n)])",
		},
		"warning: changes": {
			"if args.gpu:\n    os.environ['CVD'] = args.gpu", "def worker(n):\n    os.environ['CVD'] = str(n)", "'''Run:\nos.environ['CVD'] = '0'\n'''",
			"own = os.environ['CVD'].split(',')\nos.environ['CVD'] = own[rank]", `os.system("CVD=0 a")`,
			"own = os.environ['CVD']\nos.environ['CVD'] = str(own[rank % n])", "own = os.environ['CVD']\nos.environ['CVD'] = ','.join(own[i] for i in range(n))",
			"own = os.environ['CVD']\nos.environ['CVD'] = ','.join(str(i) for i in range(8) if str(i) in own)", "os.environ['CVD'] = str(-1)",
		},
		"": {`os.environ["CVD"] = ""`, `os.environ["CVD"] = "-1"`, `os.environ.setdefault("CVD", "0")`},
	} {
		for _, script := range scripts {
			expect(t, Job{Args: []string{"python3"}, Script: []byte(expandGPUs(script))}, want)
		}
	}
}

func TestVariablesOfAllSchedulers(t *testing.T) {
	for want, scripts := range map[string][]string{
		`refused: ="$PWD" at the top`: {"cd $PBS_O_WORKDIR", "cd ${SGE_O_WORKDIR}/run", "cd $LS_SUBCWD", `cd "$PBS_O_WORKDIR/run"`, `cd /tmp; cd "$PBS_O_WORKDIR"`},
		"refused: the wrong task":     {`name() { echo $1; }; train $(name $PBS_ARRAYID)`, `f() { echo $1; train $1; }; f $PBS_ARRAYID`},
		"refused: for a path": {
			"mkdir $PBS_JOBID", "rm -r a/$LSB_JOBID", "#$ -cwd\nrm -r a/$JOB_ID", "#PBS -l ncpus=1\ncd $TMPDIR", "#SBATCH -n 1\ncp a $TMPDIR/b", `cd "$SLURM_TMPDIR"`,
			"#BSUB -J a\ncd $TMPDIR", "#$-cwd\ncd $TMPDIR", "#$ -cwd\ncd $TMP", "#PBS-N a\ncd $TMPDIR", "export TMPDIR=$__LSF_JOB_TMPDIR__; cd $TMPDIR",
			"trap 'rm -r a/$PBS_JOBID' USR1", "trap 'cp a b/$PBS_JOBID' EXIT",
		},
		"refused: for a name": {
			"train --name run-$PBS_JOBID", "train --out=s_${SLURM_JOB_ID}.csv || true", "o=$LSB_JOBID.csv; train $o", "id=${PBS_JOBID%%.*}; tar czf r$id.tgz a",
			"#$ -cwd\ntrain $1$JOB_ID", "f() { train $1; }; f s_$SLURM_JOBID", "export OUT=s_$SLURM_JOB_ID.csv", "a=(--out s_$SLURM_JOB_ID)", `c="train s_$SLURM_JOB_ID"; $c`,
		},
		"refused: remove the setting": {
			expandGPUs("export CVD=$SGE_GPU"), expandGPUs("CVD=${SGE_HGR_gpu// /,} train"), expandGPUs("g=$SLURM_JOB_GPUS; CVD=$g; train"),
			expandGPUs("export CVD=$(echo $SGE_HGR_gpu | tr ' ' ,)"), expandGPUs("env CVD=$SGE_GPU train"), expandGPUs("apptainer exec --env CVD=$SGE_HGR_card a.sif b"),
		},
		"refused: for an argument": {
			"train --workers $SLURM_CPUS_PER_TASK", `train --threads="$NSLOTS"`, "n=$PBS_NP; mpirun -np $n train", "make -j$LSB_DJOB_NUMPROC",
			"trap 'save $PBS_JOBID' EXIT", "train --workers $NSLOTS || true", "train $SLURM_JOB_ID || exit",
		},
		"warning: not set here": {
			"export OMP_NUM_THREADS=$NSLOTS", "env OMP_NUM_THREADS=$NSLOTS train", "export LABEL=run-$PBS_JOBID", `notify "job $PBS_JOBID has ended"`, `m="job $PBS_JOBID: done"; notify "$m"`, "scontrol show job $SLURM_JOB_ID", "cat $PBS_NODEFILE",
			`echo "nodes: $(count $PBS_NODEFILE) $(wc -l <$PBS_NODEFILE)"`, "f() { train ${1:-1}; }; f $NSLOTS", `[ -n "$PBS_O_WORKDIR" ] && cd $PBS_O_WORKDIR`,
			"if [ -e big ]; then train $NSLOTS; fi", `cd "$PBS_O_WORKDIR" || exit`, `log() { echo "$(date) $*" | tee -a log; }; log "$PBS_ARRAYID in $PBS_O_WORKDIR/"`,
			`echo end | mail -s "task $SGE_TASK_ID" me`, "sacct -j 1_$SLURM_ARRAY_TASK_ID", "trap 'resubmit $SLURM_JOB_ID' USR1",
			"stats $SLURM_JOB_ID || true", "trap 'cp a b/$PBS_JOBID' USR1",
		},
		"warning: #PBS lines":  {"#PBS -N a\ncd ${TMPDIR:-/tmp}", "#PBS -N a\n. $CONF/env; cd $TMPDIR"},
		"warning: #BSUB lines": {"#BSUB -n 4"},
		"warning: #$ lines":    {"#$ -cwd\nJOB_ID=1; rm a/$JOB_ID"},
		"": {
			"cd ${PBS_O_WORKDIR:-.}", "rm -r a/$JOB_ID $TMPDIR/b", "cd $SGE_ROOT/$LSB_RELEASE/$PBS_SCRIPTS", "train ${NSLOTS:-1}", "echo $PBS_JOBID", "#$HOME\n#PBS is gone",
			"if command -v qsub; then cd $PBS_O_WORKDIR; fi", "cd $PBS_O_HOME", "train $SLURM_EXTRA_ARGS", "#$------\ncd $TMP",
			expandGPUs("echo CVD=$SGE_GPU"),
		},
	} {
		for _, script := range scripts {
			expect(t, Job{Args: []string{"bash"}, Script: []byte(script), Env: []string{"PBS_O_HOME=/home"}}, want)
		}
	}
}

func TestPathsFromWhichAScriptRunsCode(t *testing.T) {
	inHome(t, nil)
	t.Setenv("PYTHONPATH", home("p")) // a copy adapts the inherited value
	for want, scripts := range map[bool][]string{
		true: {
			"cd ~/p", "d=$HOME/p; cd $d || exit", "[ -d ~/p ] && cd ~/p", "python -u ~/p", "nice bash ~/p", ". ~/p", "~/p a",
			"export PYTHONPATH=~/p:$PYTHONPATH", "PYTHONPATH=$PYTHONPATH:~/p python a.py", "d=~/p; export PATH=$d:$PATH", "env PYTHONPATH=$HOME/p a",
			`sys.path.insert(0, os.path.expanduser("~/p"))`,
		},
		false: {"python a.py ~/p", "cp a ~/p", "cd ~/p/$(name)", `[ -n "$1" ] && cd ~/p`, "if a; then d=.; else d=~/p; fi; cd $d", "export PYTHONPATH=$PWD:$PYTHONPATH", "export DATA=~/p"},
	} {
		for _, script := range scripts {
			if got := Check(scriptJob(script)).Paths; slices.Contains(got, Path{"line 1 of the script", home("p"), true}) != want {
				t.Errorf("%s: got %v, want ~/p as a path of code: %v", script, got, want)
			}
		}
	}
}

func TestListOfSettingsIsMeantToBeSplit(t *testing.T) {
	for _, c := range []struct {
		code, value string
		want        bool
	}{
		{"train {x}", "lr=0.1 size=32", false},
		{"train {x}", "lr=0.1 old", true},
		{"train {x}", "a=1; b=2", true},
		{"rm -r out/{x}", "lr=0.1 size=32", true},
	} {
		if _, got := FirstMisread(c.code, "{x}", []string{c.value}); got != c.want {
			t.Errorf("%q with the value %q: got misread: %t, want %t", c.code, c.value, got, c.want)
		}
	}
}

func TestJobIsCheckedInItsOwnDirectory(t *testing.T) {
	inHome(t, map[string]string{"job.sh": "cd $PBS_O_WORKDIR\n"})
	t.Chdir(t.TempDir())
	expect(t, Job{Args: []string{"sh", "job.sh"}, Dir: home("")}, "refused: line 1 of job.sh")
}
