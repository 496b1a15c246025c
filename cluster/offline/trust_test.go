package offline_test

import (
	"errors"
	"testing"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/offline"
)

// An operator can accept an older copy, but not corrupt files, nor a server that the cluster has given up.
func TestOnlyRollbackCanBeTrusted(t *testing.T) {
	for mark, want := range map[datadir.Mark]bool{
		{Reason: "an older copy", Forgotten: true}:                         true,
		{Reason: "corrupt"}:                                                false,
		{Reason: "being quarantined", Forgotten: true, Aside: "damaged-1"}: false,
	} {
		dir := t.TempDir()
		_, err := datadir.Open(dir, "n1")
		if err := errors.Join(err, mark.Save(dir)); err != nil {
			t.Fatal(err)
		}
		if _, err := offline.TrustDirectory(dir); (err == nil) != want {
			t.Errorf("%s: TrustDirectory() = %v, want success: %t", mark.Reason, err, want)
		}
		if got, err := datadir.ReadMark(dir); err != nil || (got == nil) != want {
			t.Errorf("%s: got the marker %+v, %v; want it removed: %t", mark.Reason, got, err, want)
		}
	}
}
