package raftfix

import (
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// grantsVote requests a vote as the successor in a transfer, which Raft considers even if it has a leader.
func (f *testFollower) grantsVote(id, addr string, term uint64) bool {
	f.t.Helper()
	request := &raft.RequestVoteRequest{RPCHeader: header(), Term: term, LeadershipTransfer: true}
	request.ID, request.Addr = []byte(id), []byte(addr)
	var resp raft.RequestVoteResponse
	must(f.t, f.leader.RequestVote("f", f.addr, request, &resp))
	return resp.Granted
}

// Members may swap addresses, and Raft remembers a vote by the candidate's address.
func TestOneVotePerTermAtOneAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFollower(t)
		for _, id := range []string{"first", "second"} {
			if got, want := f.grantsVote(id, "shared:1", 9), id == "first"; got != want {
				t.Errorf("the %s candidate: got the vote %t, want %t", id, got, want)
			}
		}
	})
}

func TestVoteSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, storage, config := newFollower(t)
		for _, id := range []string{"first", "second"} {
			f.startReceiving(storage, config)
			if got, want := f.grantsVote(id, id+":1", 9), id == "first"; got != want {
				t.Errorf("the %s candidate: got the vote %t, want %t", id, got, want)
			}
			must(t, f.raft.Shutdown().Error())
		}
	})
}

func TestTermSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, storage, config := newFollower(t)
		f.startReceiving(storage, config)
		f.mustSend(1, 0, 1, 1, 0)
		must(t, f.raft.Shutdown().Error())
		f.startReceiving(storage, config)
		if got := f.raft.CurrentTerm(); got != 9 {
			t.Errorf("got term %d, want 9", got)
		}
	})
}

func TestNoVoteWithoutPermission(t *testing.T) {
	for name, start := range map[string]func(*testFollower, Storage, *raft.Config){
		"without a receiver": (*testFollower).start, "with a receiver": (*testFollower).startReceiving,
	} {
		runVirtual(t, name, func(t *testing.T) {
			f, storage, config := newFollower(t)
			storage.MayVote = func() bool { return false }
			start(f, storage, config)
			if f.grantsVote("first", "first:1", 9) {
				t.Error("got a vote, want none")
			}
		})
	}
}

// failingKey cannot store one key, except with the zero term that Raft stores as it starts.
type failingKey struct {
	raft.StableStore
	key string
}

func (s failingKey) Set(key, value []byte) error {
	if string(key) == s.key {
		return syscall.EIO
	}
	return s.StableStore.Set(key, value)
}

func (s failingKey) SetUint64(key []byte, value uint64) error {
	if string(key) == s.key && value > 0 {
		return syscall.EIO
	}
	return s.StableStore.SetUint64(key, value)
}

func TestUnstoredVoteStopsServer(t *testing.T) {
	for _, key := range []string{KeyTerm, keyLastVoteTerm, keyLastVoteCandidate} {
		runVirtual(t, key, func(t *testing.T) {
			f, storage, config := newFollower(t)
			storage.Stable = failingKey{storage.Stable, key}
			f.start(storage, config)
			if granted := f.grantsVote("first", "first:1", 9); granted || len(f.failed) == 0 {
				t.Errorf("got the vote %t and %d failures of the server, want only a failure", granted, len(f.failed))
			}
		})
	}
}
