package farmcmd

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestFarmDoesNotFoldLongNames(t *testing.T) {
	name := strings.Repeat("a long name ", 15) + "ends"
	e, err := newEntry(wire.Provider{Name: name}, "yaml", false)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(e.yaml, "name: "+name+"\n") {
		t.Errorf("got %q, want the name on one line", e.yaml)
	}
}
