package processes

import (
	"strings"
	"testing"
)

func TestScriptRunsAsMeantOrIsRefused(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectOutput(t, `mkdir jobs; printf '%s\n' '' '#!/bin/bash' 'cd "$(dirname "$0")" && echo ${BASH_VERSION:+bash} >result' >jobs/job.sh
		treenode submit --gpus 1 --name s <jobs/job.sh; treenode wait s; treenode jobs s; echo "files:" $(ls -A jobs) "with" $(cat jobs/result)`,
		"/bin/bash <jobs/job.sh", "files: job.sh result with bash")
	l.expectRejected(t, `echo true | treenode submit --gpus 1 -- bash -s`, 2, "a job has no input")
	l.expectRejected(t, `treenode submit --gpus 1 --each d=a,b -- sh -c 'rm -r {d}/$SLURM_JOB_ID'`, 2, "$TREENODE_JOB_ID")
	l.expectOutput(t, `bash -c 'printf "a\ntrue\n" | while read x; do treenode submit --gpus 1 --name loop; done'; treenode wait loop`, "rest of your shell's input")
}

func TestScriptThatOnlyStartsItsWorkFails(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 2)
	l.must(t, "work", `echo 'nohup sleep 600 &' >job.sh; treenode submit --gpus 1 --name monitored -- sh -c 'sleep 600 & touch result'`)
	for _, args := range []string{"--requeue 1 -- sh job.sh", "<job.sh", "-- sh -c 'sleep 600 >log & sleep 1; tail log'", "-- sh -c 'for i in 1 2; do sh job.sh; sleep 6; done; date'"} {
		l.expectOutput(t, `id=$(treenode submit -q --gpus 1 `+args+`); treenode wait $id || treenode logs $id`,
			`add "wait"`, `has failed: its script ended without "wait"`, "exit code 143")
	}
	for _, command := range []string{"run", "submit --attach"} {
		l.expectOutput(t, `treenode `+command+` --gpus 1 -- sh -c '(sleep 600; touch model) &' </dev/null || echo code $?`, `ended without "wait"`, "code 143")
	}
	l.must(t, "work", "treenode wait monitored")
}

func TestArrayScriptGetsItsIndexAlsoInARetry(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	got := l.must(t, "work", `exec 2>&1; echo 'echo task$SLURM_ARRAY_TASK_ID >>done; test -e fixed' >job.sh
		treenode submit --gpus 1 --name all --each i=3,08 -- sh job.sh; treenode wait all || touch fixed
		treenode retry all; treenode wait all; sort done | xargs`)
	if !strings.Contains(got, "task3 task3 task8 task8") || strings.Contains(got, "warning") {
		t.Errorf("got %q, want each task twice, and no warning", got)
	}
}

func TestSubmitPrintsTheFindingsOfAScript(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectOutput(t, `echo 'cd $SLURM_SUBMIT_DIR; srun a; podman run b' | treenode submit --gpus 1 || echo refused`, "without srun", "the container starts", "refused")
}

func TestScriptMayReadButNotRunTheOriginalOfItsCopy(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectRejected(t, `echo 'cd ~/work' >../job.sh; treenode submit --gpus 1 --copy -- sh ../job.sh`, 2, "line 1 of ../job.sh leads to the project")
	l.expectOutput(t, `mkdir data; touch data/a.csv; echo 'cd ~/work/data && wc a.csv' >job.sh; treenode submit --gpus 1 --copy --name s -- sh job.sh; treenode wait s`,
		"warning", "line 1 of job.sh leads to the project")
}

func TestScriptThatSelectsGPUsNeedsTheWholeMachine(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 2)
	l.must(t, ".", `echo 'export CUDA_VISIBLE_DEVICES=0; touch ran' >job.sh; echo 'docker run --gpus all trainer' >container.sh`)
	for command, code := range map[string]int{"submit --gpus 1": 2, "submit --cpus 1": 2, "submit --attach --gpus 1": 125, "run --gpus 1": 125} {
		l.expectRejected(t, "treenode "+command+" -- sh ../job.sh", code, "line 1 of ../job.sh changes CUDA_VISIBLE_DEVICES")
		l.expectRejected(t, "treenode "+command+" -- sh ../container.sh", code, "starts a container with --gpus all")
	}
	l.must(t, "work", `cp ../job.sh .
		treenode run --gpus 2 -- sh job.sh; rm ran
		treenode run --gpus 1 --no-script-checks -- sh job.sh; rm ran
		treenode run --gpus 1 -- env ROCR_VISIBLE_DEVICES=0 true
		treenode claim new --name both --gpus 2; treenode run --claim both -- sh job.sh; rm ran; treenode claim release both
		treenode wait $(treenode submit -q --gpus 2 -- sh job.sh); rm ran`)
}

func TestFileOnTheInputOfACommandIsRefused(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectRejected(t, `echo data >../data; bash -c 'treenode submit --gpus 1 -- cat <../data; exit $?'`, 2, "would be ignored")
	l.expectOutput(t, `bash -c 'treenode submit --gpus 1 --name s -- true; treenode wait s' <../data`, "warning: a job has no input")
}

func TestRetryChecksItsScriptUnlessOverridden(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 2)
	l.must(t, "work", `echo 'export CUDA_VISIBLE_DEVICES=0; false' >selects.sh; echo false >job.sh
		treenode submit --gpus 1 --name overridden --no-script-checks -- sh selects.sh
		treenode submit --gpus 2 --name whole -- sh selects.sh
		treenode submit --gpus 1 --name edited -- sh job.sh
		! treenode wait overridden whole edited; echo 'cd $PBS_O_WORKDIR; false' >job.sh`)
	l.expectOutput(t, `cd ..; treenode retry edited || echo "code $?"`, "line 1 of job.sh uses $PBS_O_WORKDIR", "--no-script-checks", "code 2")
	l.expectOutput(t, `treenode retry whole --gpus 1 || echo "code $?"`, "line 1 of selects.sh changes", "code 2")
	l.expectOutput(t, `treenode retry edited --no-script-checks; treenode retry overridden whole
		! treenode wait overridden whole edited; treenode retry overridden whole edited`, "3 jobs are submitted again")
}
