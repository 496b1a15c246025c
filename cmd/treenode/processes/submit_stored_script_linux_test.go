package processes

import (
	"strings"
	"testing"
)

func TestShellScriptRunsAsItWasSubmitted(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	got := l.must(t, "work", `exec 2>&1; treenode cordon gpu-1; mkdir sub
		for n in 1 2; do
			printf '%s\n' '#!/bin/bash -e' "echo $n"'-$1-$0-$(dirname "$BASH_SOURCE") >>ran' >sub/job.sh; chmod +x sub/job.sh
			treenode submit --gpus 1 --name s --each x=a,b -- sub/job.sh {x}
		done
		echo 'echo 3-$0 >>ran' >job.sh; treenode submit --gpus 1 --name s -- sh job.sh
		printf '%s\n' '#!/bin/sh' '[ $# = 1 ] || exec "$0" again' 'echo 4-$0-$1 >>ran' >job.sh; chmod +x job.sh; treenode submit --gpus 1 --name s -- ./job.sh
		printf '%s\n' '#5' 'grep "^#" "$0" >>ran' >job.sh; treenode submit --gpus 1 --name s -- sh job.sh
		echo 'echo edited >>ran' >job.sh; rm sub/job.sh
		treenode uncordon gpu-1; treenode wait s; cat treenode-*.log`)
	l.expectRan(t, "1-a-sub/job.sh-sub", "1-b-sub/job.sh-sub", "2-a-sub/job.sh-sub", "2-b-sub/job.sh-sub", "3-job.sh", "4-./job.sh-again", "#5")
	if strings.Contains(got, "has changed") {
		t.Errorf("got %q, want no warning of a change", got)
	}
	if strings.Contains(got, "beside its script") {
		t.Errorf("got %q, want the stored scripts to be removed", got)
	}
}

func TestStoredShellScriptReachesAnotherMachine(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.addRemoteMachine(t)
	l.must(t, "work", `treenode cordon gpu-2; echo 'echo old-$0 >>ran' >job.sh; treenode submit --gpus 1 --below gpu-2 --name s -- sh job.sh
		echo 'echo new >>ran' >job.sh; treenode uncordon gpu-2; treenode wait s`)
	l.expectRan(t, "old-job.sh")
}

func TestSuccessorDoesNotRunTheScriptThatItsPredecessorHasReplaced(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", `echo 'echo old >>ran' >final.sh; echo 'echo new >>ran' >best.sh; touch -d yesterday best.sh
		treenode submit --cpus 1 --name search -- sh -c 'until [ -e go ]; do sleep 0.1; done; mv best.sh final.sh'
		treenode submit --gpus 1 --name final --after search -- sh final.sh
		for n in 1 2; do echo "echo $n >>ran" >loop.sh; treenode submit --gpus 1 --name loop --after search -- sh loop.sh; done
		touch go; treenode wait loop`)
	l.expectOutput(t, "treenode wait final || treenode jobs final", "canceled", "--script present")
	l.must(t, "work", "treenode retry final; treenode wait final")
	l.expectRan(t, "1", "2", "new")
}

func TestSourcedFileFindsTheDirectoryOfAStoredScript(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	got := l.must(t, "work", `exec 2>&1; treenode cordon gpu-1; mkdir -p runs/small; echo 3 >runs/settings
		echo 'dir=$(cd "$(dirname "${BASH_SOURCE[1]}")" && pwd); echo ${dir##*/}-${BASH_SOURCE[-1]##*/}-$0-$(cd "$dir/.." && cat settings) >>ran' >common.sh
		echo '. ./common.sh' >runs/small/job.sh; treenode submit --gpus 1 --name s -- bash runs/small/job.sh
		echo 'echo edited >>ran' >runs/small/job.sh; treenode uncordon gpu-1; treenode wait s; cat treenode-*.log runs/small/job.sh`)
	l.expectRan(t, "small-job.sh-runs/small/job.sh-3")
	if strings.Contains(got, "beside its script") || !strings.Contains(got, "echo edited") {
		t.Errorf("got %q, want the stored script to be removed, and the original file to stay", got)
	}
}

// Tools such as "scp -r" and "zip -r" follow links. A path that a sourced file has computed must also outlast the job.
func TestStoredScriptLeavesNoLinkOutOfTheTemporaryDirectory(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", `mkdir -p disk/scratch small; ln -s disk/scratch scratch
		echo 'cd "$(dirname "${BASH_SOURCE[1]}")" && ln -s "$PWD" ../latest && cd ..' >common.sh
		printf '%s\n' '. ./common.sh' 'find "$TMPDIR/" -type l -exec realpath {} + | grep -vc /disk/scratch/ >>ran || true' >small/job.sh
		TMPDIR=$PWD/scratch treenode submit --gpus 1 --name s -- bash small/job.sh; treenode wait s; ls latest/ >>ran`)
	l.expectRan(t, "0", "job.sh")
}
