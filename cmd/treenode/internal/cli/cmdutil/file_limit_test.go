package cmdutil

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// Only the count gives these errors: ParseDocument accepts a list of any length once it has parsed it.
func TestLongTransactionIsRefusedBeforeItIsParsed(t *testing.T) {
	const (
		ops, preconditions               = wire.OpsPerTxnMax, wire.PreconditionsPerTxnMax
		tooManyOps, tooManyPreconditions = "more than 10000 operations", "more than 50000 preconditions"
	)
	op, precondition := `{"remove_provider": {"provider": "`+strings.Repeat("a", 100)+`"}}`, `{"provider_absent": "a"}`
	inYAML := func(key, item string, n int) string { return key + ":\n" + strings.Repeat("- "+item+"\n", n) }
	inJSON := func(key, item string, n int) string {
		return `"` + key + `": [` + strings.Repeat(item+",", n-1) + item + "]"
	}
	for name, c := range map[string]struct{ text, want string }{
		"at both limits":           {inYAML("preconditions", precondition, preconditions) + inYAML("ops", op, ops), ""},
		"operations":               {inYAML("ops", op, ops+1), tooManyOps},
		"operations last":          {inYAML("preconditions", precondition, 1) + inYAML("ops", op, ops+1), tooManyOps},
		"preconditions first":      {inYAML("preconditions", precondition, preconditions+2) + inYAML("ops", op, 1), tooManyPreconditions},
		"preconditions last":       {inYAML("ops", op, 1) + inYAML("preconditions", precondition, preconditions+1), tooManyPreconditions},
		"JSON at both limits":      {"{" + inJSON("preconditions", precondition, preconditions) + "," + inJSON("ops", op, ops) + "}", ""},
		"JSON operations last":     {"{" + inJSON("preconditions", precondition, 1) + "," + inJSON("ops", op, ops+1) + "}", tooManyOps},
		"JSON preconditions first": {"{" + inJSON("preconditions", precondition, preconditions+1) + "," + inJSON("ops", op, 1) + "}", tooManyPreconditions},
	} {
		_, err := ParseDocument("f", strings.NewReader(c.text), MaxFileBytes)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.want)
		}
	}
}
