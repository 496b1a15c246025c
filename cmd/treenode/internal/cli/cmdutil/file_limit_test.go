package cmdutil

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestTooManyOperationsAreRefusedEarly(t *testing.T) {
	op := "- remove_provider: {provider: " + strings.Repeat("a", 100) + "}\n"
	full := "ops:\n" + strings.Repeat(op, wire.OpsPerTxnMax)
	if _, err := ParseDocument("f", strings.NewReader(full), MaxFileBytes); err != nil {
		t.Errorf("at the limit: got %v, want no error", err)
	}
	// The syntax error would be reported if the rest were parsed.
	_, err := ParseDocument("f", strings.NewReader(full+op+"- {\n"), MaxFileBytes)
	if err == nil || !strings.Contains(err.Error(), "more than 10000 operations") {
		t.Errorf("beyond the limit: got %v, want an error about the number of operations", err)
	}
}
