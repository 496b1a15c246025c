package treeview_test

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// An only child is rendered like a last child.
func TestOnlyChildEndsItsBranch(t *testing.T) {
	var b strings.Builder
	err := treeview.Tree(&b, []wire.Provider{{UUID: "1", Name: "host"}, {UUID: "2", Name: "disk", Parent: "1"}}, treeview.Options{})
	if want := "host\n└── disk\n"; err != nil || b.String() != want {
		t.Errorf("drawn as\n%s(%v), want\n%s", b.String(), err, want)
	}
}
