package processes

import (
	"strings"
	"testing"
)

func TestRetryChangesOnlyWhatIsGiven(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 2)
	const wait = "; treenode wait s 2>&1 || true"
	l.must(t, "work", `printf '%s\n' 'echo $CUDA_VISIBLE_DEVICES | tr , "\n" | wc -l >>ran; false' >job.sh`)
	l.must(t, "work", "treenode submit --gpus 1 --cpus 1 --name s -- sh job.sh"+wait)
	l.expectRejected(t, "treenode retry s --gpus 0", 2, "--gpus")
	l.expectRejected(t, "treenode retry s --max-running 0", 2, "from 1 to")
	l.expectRejected(t, "treenode retry s --for 8:00:00", 2, "write 8h")
	l.expectRejected(t, "treenode retry s --gpus 3", 122, "can never fit")
	l.must(t, "work", "TREENODE_GPUS=2 treenode retry s"+wait)
	l.must(t, "work", "treenode retry s --gpus 2 --max-running 3"+wait)
	l.must(t, "work", "treenode retry s"+wait)
	l.expectRan(t, "1", "1", "2", "2")
	if last := l.records(t, "s")[3]; !strings.Contains(last.Wants, "2") || last.MaxRunning != 3 {
		t.Errorf("got a record that wants %q, at most %d at once; want 2 GPUs and 3", last.Wants, last.MaxRunning)
	}
}

func TestRetrySaysWhatItLeavesAsItIs(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", `echo '[ -e go ] || exec sleep 60' | treenode submit --gpus 1 --for 2s --name s
		treenode submit --cpus 1 --name plot --after s -- true
		treenode submit --cpus 1 --name report --after plot -- true
		treenode wait s plot report || true`)
	const successors = "stay canceled. To submit them again too: treenode retry plot report\n"
	l.expectOutput(t, "treenode retry s; treenode wait s || true", "the script that was stored", "a longer --for", successors)
	got := l.must(t, "work", "touch go; treenode retry s --for 1h 2>&1; treenode wait s")
	if !strings.Contains(got, successors) || strings.Contains(got, "--for") {
		t.Errorf("got %q, want the successors of the first attempt, and no advice to give --for", got)
	}
	if got := l.must(t, "work", "treenode retry plot report 2>&1; treenode wait s plot report"); strings.Contains(got, "stay canceled") {
		t.Errorf("got %q, want no successor to be named", got)
	}
}

func TestLogPathIsEscaped(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectOutput(t, `treenode submit --gpus 1 --name s --log "$(printf 'a\033b')" -- true; treenode wait s`, `goes to a\x1bb`)
}
