package lookup

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

func TestUselessExclusionGetsOneWarning(t *testing.T) {
	t.Parallel()
	c, err := client.New([]string{clienttest.New(t).URL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if _, err := c.CreateTrait(t.Context(), "CUSTOM_GPU_MODEL_GT_1030"); err != nil {
		t.Fatal(err)
	}
	var warnings []string
	terms := Terms{Client: c, Warn: func(text string) { warnings = append(warnings, text) }}
	for range 2 {
		claim := wire.FindClaim{Question: wire.Question{GPUs: &wire.GPUs{Model: "!1030,!gt1030"}}}
		if err := terms.ResolveIn(t.Context(), &claim); err != nil {
			t.Fatal(err)
		}
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "!gt1030") {
		t.Errorf("got %q, want one warning about !gt1030", warnings)
	}
}
