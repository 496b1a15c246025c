package roster

import (
	"context"
	"net"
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
	markAsCopy(t, original)
	r := start(dir)
	reason, err := r.requestClearance()
	if r.clearance.isGranted() || err != nil || !strings.Contains(reason.Message, "treenode trust") {
		t.Errorf("the copy: cleared %v, reason %q, error %v", r.clearance.isGranted(), reason, err)
	}
}

// markAsCopy makes the directory of a cleared server look like a copy at its next start. A real
// copy made this soon could have the same creation time as the original.
func markAsCopy(t *testing.T, r *Roster) {
	t.Helper()
	record := r.clearance.record
	identity := record.Traces["."]
	identity.Born++
	identity.Inode++
	record.Traces["."] = identity
	if err := record.Save(r.DataDir); err != nil {
		t.Fatal(err)
	}
}

// loneVoter is one of three voters according to its log. The other two are down.
type loneVoter struct{ emptyLog }

func (loneVoter) IsSelf(s raft.Server) bool        { return s.ID == "n0@a" }
func (loneVoter) Remembers(c *witness.Claim) error { c.LastIndex = 1; return nil }

func (loneVoter) Servers() ([]raft.Server, error) {
	return []raft.Server{{ID: "n0@a", Address: "n0"}, {ID: "n1@b", Address: "n1"}, {ID: "n2@c", Address: "n2"}}, nil
}

func (loneVoter) Call(context.Context, string, peer.Verb, []byte) ([]byte, error) {
	return nil, net.ErrClosed
}

// The leader's notice of a demotion clears a server, unless its directory is a copy.
func TestClearanceAfterDemotion(t *testing.T) {
	dir := t.TempDir()
	returnDemoted := func() (r *Roster, reason string) {
		t.Helper()
		r = New(Config{Replica: loneVoter{}, Network: loneVoter{}, Self: "n0@a", DataDir: dir, Log: hclog.NewNullLogger()})
		if err := r.OpenSeat(true); err != nil {
			t.Fatal(err)
		}
		if _, err := r.requestClearance(); err != nil || r.clearance.isGranted() {
			t.Fatalf("before the notice: cleared %v, error %v", r.clearance.isGranted(), err)
		}
		r.NoteDemoted()
		wait, err := r.requestClearance()
		if err != nil {
			t.Fatal(err)
		}
		return r, wait.Message
	}
	original, reason := returnDemoted()
	if !original.clearance.isGranted() {
		t.Fatalf("the original is not cleared: %s", reason)
	}
	markAsCopy(t, original)
	if r, reason := returnDemoted(); r.clearance.isGranted() || !strings.Contains(reason, "move its data directory aside") {
		t.Errorf("the copy: cleared %v, reason %q", r.clearance.isGranted(), reason)
	}
}

// nonVoter is the non-voter of a cluster whose only voter is down.
type nonVoter struct{ loneVoter }

func (nonVoter) RemembersNow(*witness.Claim) error { return nil }

func (nonVoter) Servers() ([]raft.Server, error) {
	return []raft.Server{{ID: "n0@a", Address: "n0", Suffrage: raft.Nonvoter}, {ID: "n1@b", Address: "n1"}}, nil
}

// A non-voter must hear from every voter before it regards all as cleared.
func TestNonVoterAwaitsAllVoters(t *testing.T) {
	r := New(Config{Replica: nonVoter{}, Network: nonVoter{}, Self: "n0@a", DataDir: t.TempDir(), Log: hclog.NewNullLogger()})
	if err := r.OpenSeat(true); err != nil {
		t.Fatal(err)
	}
	if err := r.reportProgress(); err != nil || r.clearance.allCleared.Load() {
		t.Errorf("got all cleared %t and error %v, want neither", r.clearance.allCleared.Load(), err)
	}
}
