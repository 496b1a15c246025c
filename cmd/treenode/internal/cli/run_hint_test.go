package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/testing/slowtest"
)

func TestHintInALogLacksTheArguments(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	b := newGPUBox(t, append(slices.Clone(secondBox), "claim new gpu-0:PGPU=1 gpu-1:PGPU=1")...)
	_, stderr, _ := run(t, "", b.args("--find PGPU=1 --wait 0", "true", "--api-key", "hidden")...)
	if !strings.Contains(stderr, " -- COMMAND\n") || strings.Contains(stderr, "hidden") {
		t.Errorf("got %q, want a hint with COMMAND in place of the arguments", stderr)
	}
}
