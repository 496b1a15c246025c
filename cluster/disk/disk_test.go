package disk

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/peer"
)

// fakeReplica is a leader. hasSpace has one element for each other voter.
type fakeReplica struct {
	Replica
	hasSpace []bool
	to       raft.ServerID // the target of the leadership transfer
}

func (*fakeReplica) State() raft.RaftState     { return raft.Leader }
func (*fakeReplica) IsSelf(s raft.Server) bool { return s.ID == "0" }

func (v *fakeReplica) Servers() (servers []raft.Server, _ error) {
	for i := range len(v.hasSpace) + 1 {
		id := string(rune('0' + i))
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return servers, nil
}

func (v *fakeReplica) HandTo(_ context.Context, to raft.Server) error {
	v.to = to.ID
	return nil
}

func (v *fakeReplica) ask(_ context.Context, addr string, _ peer.Verb, _ any) error {
	if v.hasSpace[addr[0]-'1'] {
		return nil
	}
	return errors.New("no room")
}

// A leader with a full disk transfers leadership to a voter with free space, and
// stays leader if there is none.
func TestFullLeaderTransfersLeadership(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		room []bool
		to   raft.ServerID
	}{{[]bool{false, true}, "2"}, {[]bool{true, false}, "1"}, {[]bool{false, false}, ""}, {nil, ""}} {
		v := &fakeReplica{hasSpace: c.room}
		r := NewMonitor(Config{Replica: v, Log: hclog.NewNullLogger(), Send: v.ask})
		if r.transferLeadership(false); v.to != c.to {
			t.Errorf("%v: leadership went to %q, want %q", c.room, v.to, c.to)
		}
		r.spaceErr.Store(&Error{Reason: "too little"})
		if elsewhere, spaceErr := r.CheckSpace(); spaceErr == nil || elsewhere != (c.to != "") {
			t.Errorf("%v: %v, room elsewhere: %v", c.room, spaceErr, elsewhere)
		}
	}
}

// A disk that was low on space needs 1.5 times the reserve, so that leadership does
// not flap.
func TestFreeSpaceHysteresis(t *testing.T) {
	t.Parallel()
	d := Disk{Reserve: 100 << 20}
	for _, c := range []struct {
		space           Space
		wasLow, wantErr bool
	}{
		{Space{Free: 120 << 20}, false, false}, {Space{Free: 120 << 20}, true, true}, {Space{Free: 150 << 20}, true, false},
		{Space{Free: 99 << 20}, false, true}, {Space{Free: 1 << 40, ReadOnly: true}, false, true},
	} {
		if wantErr := d.spaceError(c.space, c.wasLow); (wantErr != nil) != c.wantErr {
			t.Errorf("spaceError(%+v, %t) = %v, want an error: %t", c.space, c.wasLow, wantErr, c.wantErr)
		}
	}
}

// One slow write does not make a disk slow; a majority of the recent ones does.
func TestSlowDisk(t *testing.T) {
	t.Parallel()
	var f Flushes
	observe := f.Observe(nil)
	for i, want := range []time.Duration{0, 0, 2 * time.Second, 2 * time.Second} {
		if observe(logstore.OpStoreLogs, 2*time.Second); f.Slow() != want {
			t.Errorf("after %d slow writes: %v", i+1, f.Slow())
		}
	}
}
