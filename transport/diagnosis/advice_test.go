package diagnosis

import (
	"regexp"
	"testing"

	"github.com/treenode/treenode/internal/fault"
)

// If all nodes have marked intact files as damaged, a restore would lose the latest changes.
func TestIntactFilesAreUsedBeforeRestore(t *testing.T) {
	want := regexp.MustCompile(`finds no damage.*remove damage\.json.*restore a backup`)
	if got := remedies[fault.Corrupt]; !want.MatchString(got) {
		t.Errorf("got the advice %q, want it to match %q", got, want)
	}
}

// Advice must not cost data that is still there.
func TestRemediesKeepData(t *testing.T) {
	rules := []struct{ step, condition string }{
		{`aside`, `have a leader|is the leader|last resort`},
		{`treenode recover`, `treenode inspect.*finds no damage`},
		{`treenode recover`, `single server|lost for good`},
		{`restore (a|the) `, `last resort`},
	}
	destructive := regexp.MustCompile(`empty|wipe|rm -`)
	for code, advice := range remedies {
		if word := destructive.FindString(advice); word != "" {
			t.Errorf("the advice for %s has %q, want it to move data aside: %s", code, word, advice)
		}
		for _, r := range rules {
			if regexp.MustCompile(r.step).MatchString(advice) && !regexp.MustCompile(r.condition).MatchString(advice) {
				t.Errorf("the advice for %s has %q, want %q with it: %s", code, r.step, r.condition, advice)
			}
		}
	}
}

// A full node frees its own log, except in these two cases.
func TestFullDiskAdviceCoversLogsThatDoNotShrink(t *testing.T) {
	want := regexp.MustCompile(`node is down, free .* and restart it.*--raft-log bolt.*smaller --disk-reserve`)
	for _, code := range []fault.Code{fault.DiskFull, fault.WriteNoSpace} {
		if got := Remedy(string(code), ""); !want.MatchString(got) {
			t.Errorf("the advice for %s is %q, want a match for %q", code, got, want)
		}
	}
}
