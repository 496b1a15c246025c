package cmdutil

import (
	"slices"
	"testing"
)

func TestParseStates(t *testing.T) {
	allowed := []string{"failed", "canceled"}
	if got, err := ParseStates([]string{"FAILED", "Cancelled"}, allowed); err != nil || !slices.Equal(got, allowed) {
		t.Errorf("Slurm's spellings: got %q, error %v; want %q", got, err, allowed)
	}
	if got, err := ParseStates([]string{"completed"}, allowed); err == nil {
		t.Errorf("a state that is not allowed: got %q, want an error", got)
	}
}
