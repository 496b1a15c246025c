package processes

import "testing"

func TestDismissedJobIsNoPredecessor(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.must(t, "work", "treenode submit --gpus 1 --name train --each n=0..2 -- sh -c 'exit {n}'; treenode wait train 2>&1 || true")
	l.expectOutput(t, "treenode submit --gpus 1 --name plot --after train -- true; treenode wait plot || true",
		"--after selects job", "which has not succeeded (failed). Retry both, or run \"treenode dismiss ")
	l.expectRejected(t, "treenode retry plot", 1, `retry that one too, or run "treenode dismiss --state failed train"`)
	l.expectOutput(t, "treenode dismiss --state failed train && treenode retry plot && treenode wait plot", "does not wait for the dismissed predecessor")
	l.must(t, "work", "treenode wait $(treenode submit -q --gpus 1 --after train -- true)")
	l.expectRejected(t, "treenode dismiss train >/dev/null; treenode submit --gpus 1 --after train -- true", 3, `no job named "train" counts`)
}

// The claim is like that of a job from before records: it has a process, and nothing will report its end.
func TestAfterRefusesJobWithoutRecord(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	const consumer = "ac09e9dc-0000-4000-8000-000000000000"
	l.must(t, "work", `treenode claim replace `+consumer+` gpu-1:VCPU=1 --for 1h && treenode txn -f - <<'END'
{"ops": [{"hold": {"consumer": "`+consumer+`", "lease_seconds": 600}}, {"set_details": {"consumer": "`+consumer+`", "details": {"pid": 4242}}}]}
END`)
	l.expectRejected(t, "treenode submit --gpus 1 --after ac09e9dc -- true", 3, "job ac09e9dc has no record")
}
