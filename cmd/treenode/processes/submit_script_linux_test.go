package processes

import "testing"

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
