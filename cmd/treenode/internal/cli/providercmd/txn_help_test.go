package providercmd

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// The help of txn has every operation and every precondition, in the order of
// package wire.
func TestTxnHelpIsComplete(t *testing.T) {
	for _, c := range []struct {
		of    reflect.Type
		parts []txnPart
	}{{reflect.TypeFor[wire.Op](), TxnOps}, {reflect.TypeFor[wire.Precondition](), TxnPreconditions}} {
		var want, got []string
		for field := range c.of.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			want = append(want, name)
		}
		for _, p := range c.parts {
			got = append(got, p.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%v: the help has %q, want %q", c.of, got, want)
		}
	}
}
