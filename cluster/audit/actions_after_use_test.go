package audit

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func TestActionsOfCleaningsAndRests(t *testing.T) {
	gains := func(consumer, project, kind string) []Value {
		return []Value{
			{Kind: "consumer", Consumer: consumer, Field: "project", After: project},
			{Kind: "consumer", Consumer: consumer, Field: "type", After: kind},
			{Kind: "allocation", Consumer: consumer, Provider: "board", Class: "CUSTOM_BOARD", After: "1"},
		}
	}
	loses := func(consumer, project, kind string) []Value {
		values := gains(consumer, project, kind)
		for i := range values {
			values[i].Before, values[i].After = values[i].After, ""
		}
		return values
	}
	const left = tree.AfterUseProject
	lease := []Value{{Kind: "consumer", Consumer: "test", Field: "lease_seconds", Before: "5"}}
	generation := []Value{{Kind: "provider", Provider: "board", Field: "generation", Before: "4", After: "5"}}
	rest := []Value{{Kind: "consumer", Consumer: "left", Field: "until", After: "2027-01-01T00:00:00Z"}}
	for _, c := range []struct {
		op, want string
		values   []Value
	}{
		{"release", "released, left dirty", slices.Concat(loses("test", "ci", "JOB"), gains("left", left, tree.TypeDirty))},
		{"end_holds", "released, silent for 5s, left resting", slices.Concat(loses("test", "ci", "JOB"), lease, gains("left", left, tree.TypeResting), rest)},
		{"claim", "claimed, cleaning began", slices.Concat(loses("left", left, tree.TypeDirty), gains("cleaner", "ci", tree.TypeCleaning), generation)},
		{"release", "released, cleaning failed", slices.Concat(loses("cleaner", "ci", tree.TypeCleaning), gains("left", left, tree.TypeCleanFailed))},
		{"release_clean", "released, marked clean", loses("cleaner", "ci", tree.TypeCleaning)},
		{"release_clean", "marked clean", loses("left", left, tree.TypeDirty)},
		{"end_holds", "rest ended", loses("left", left, tree.TypeResting)},
		{"claim", "claimed, taken over", slices.Concat(loses("left", left, tree.TypeResting), gains("test", "ci", "JOB"))},
		{"claim", "claimed", gains("test", "ci", tree.TypeDirty)},
	} {
		r := Record{Kind: Change, Ops: []string{c.op}, Changes: c.values}
		r.narrow(func(v *Value) bool { return v.Provider == "board" }, nil)
		if got := strings.Join(r.Did, ", "); got != c.want {
			t.Errorf("%s of %+v: got %q, want %q", c.op, c.values, got, c.want)
		}
	}
}
