package roster

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/witness"
)

// emptyLog is a server that has voted, but has received no entry.
type emptyLog struct {
	Replica
	peer.Network
}

func (emptyLog) Addr() string                    { return "n0" }
func (emptyLog) Raft() raft.StreamLayer          { return nil }
func (emptyLog) Remembers(*witness.Claim) error  { return nil }
func (emptyLog) Servers() ([]raft.Server, error) { return nil, nil }

// A server without entries has nobody to ask for clearance. It gets it at once, unless its
// directory is a copy: the original may have acknowledged entries since.
func TestClearanceWithoutEntries(t *testing.T) {
	start := func(dir string) *Roster {
		t.Helper()
		r := New(Config{Replica: emptyLog{}, Network: emptyLog{}, Self: "n0@a", DataDir: dir, Log: hclog.NewNullLogger()})
		if err := r.OpenSeat(true); err != nil {
			t.Fatal(err)
		}
		return r
	}
	dir := t.TempDir()
	original := start(dir)
	if !original.clearance.isGranted() {
		t.Fatal("the original is not cleared")
	}
	// A real copy made this soon could have the same creation time as the original.
	record := original.clearance.record
	identity := record.Traces["."]
	identity.Born++
	identity.Inode++
	record.Traces["."] = identity
	if err := record.Save(dir); err != nil {
		t.Fatal(err)
	}
	r := start(dir)
	reason, err := r.requestClearance()
	if r.clearance.isGranted() || err != nil || !strings.Contains(reason, "start it with an empty directory") {
		t.Errorf("the copy: cleared %v, reason %q, error %v", r.clearance.isGranted(), reason, err)
	}
}
