package raftfix

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// errMayNotVote is returned to Raft when it tries to record a vote that it must not
// cast.
var errMayNotVote = errors.New("this server is not a member of a cluster yet, so it does not vote")

// store wraps the log and stable store that Raft uses. The process must outlive
// Raft, so if Raft would panic on a storage failure, store stops the node and exits
// the calling goroutine instead, running its deferred calls.
//
// It also prevents a server that has never been in a configuration from voting,
// because the server that it replaces may have voted in the same term. Streams
// addressed to that server are already rejected (Network.SetServer); this is a
// second safeguard.
//
// Finally, it implements rules of the Raft paper that hashicorp/raft lacks; see
// install.go.
type store struct {
	raft.LogStore
	stable  raft.StableStore
	failed  func(error)
	mayVote func() bool
	// defersReads is set if the transport calls fillMessage.
	defersReads bool

	base   atomic.Pointer[position] // the end of the newest snapshot; never nil once Raft runs
	baseMu sync.Mutex               // held while a snapshot is completed
}

// The stable store keys for the term of Raft's last vote, and for the candidate's address.
const (
	keyLastVoteTerm      = "LastVoteTerm"
	keyLastVoteCandidate = "LastVoteCand"
)

// KeyTerm is the stable store key for Raft's current term.
const KeyTerm = "CurrentTerm"

// IsMonotonic implements raft.MonotonicLogStore.
func (s *store) IsMonotonic() bool {
	m, ok := s.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// abort stops the node. It also exits the calling goroutine if that would otherwise
// panic, which applies to Raft's main loop and NewRaft. Replication goroutines
// handle errors properly, and must return normally because others wait for them.
func (s *store) abort(err error) {
	s.failed(err)
	if caller(raftLoop, raftStart) != "" {
		runtime.Goexit()
	}
}

// Functions of hashicorp/raft that are looked up on the call stack: the two that
// panic if the log fails, and four that need different behavior from the storage.
const (
	raftLoop    = "github.com/hashicorp/raft.(*Raft).run"
	raftStart   = "github.com/hashicorp/raft.NewRaft"
	raftAppend  = "github.com/hashicorp/raft.(*Raft).appendEntries"
	raftApply   = "github.com/hashicorp/raft.(*Raft).processLogs"
	raftInstall = "github.com/hashicorp/raft.(*Raft).installSnapshot"
	raftMachine = "github.com/hashicorp/raft.(*Raft).runFSM"
)

// caller returns the innermost of the given functions on this goroutine's call
// stack, or "" if there is none.
func caller(functions ...string) string {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers[:])])
	for {
		frame, more := frames.Next()
		if slices.Contains(functions, frame.Function) {
			return frame.Function
		}
		if !more {
			return ""
		}
	}
}

// GetLog implements raft.LogStore. For a message, it returns a placeholder. Raft still learns when a follower needs
// a snapshot, because it has read the preceding entry, unless there is none.
func (s *store) GetLog(index uint64, l *raft.Log) error {
	if s.defersReads && index > 1 && isCalledByRaftFill() {
		*l = raft.Log{Index: index, Type: unreadEntry}
		return nil
	}
	err := s.LogStore.GetLog(index, l)
	if err == nil {
		return nil
	}
	if !errors.Is(err, raft.ErrLogNotFound) {
		s.abort(err)
		return err
	}
	switch caller(raftAppend, raftApply, raftStart) {
	case raftApply, raftStart: // the entry is committed or follows the snapshot, so it must exist
		s.abort(fmt.Errorf("entry %d is not in the log", index))
	case raftAppend:
		if base := s.base.Load(); index == base.index {
			*l = raft.Log{Index: base.index, Term: base.term, Type: raft.LogNoop}
			return nil
		}
	}
	return err
}

// Set implements raft.StableStore.
func (s *store) Set(key, value []byte) error {
	err := s.stable.Set(key, value)
	if err != nil {
		s.abort(err)
	}
	return err
}

// Get implements raft.StableStore. It hides the address that got the last vote, so that a server votes
// once in a term. Raft would repeat the vote for any candidate at that address, and members can move.
// No candidate needs the repetition, because none asks twice in a term.
func (s *store) Get(key []byte) ([]byte, error) {
	if string(key) == keyLastVoteCandidate {
		return []byte("no address"), nil // nil would mean that there was no vote
	}
	return s.stable.Get(key)
}

// SetUint64 implements raft.StableStore.
func (s *store) SetUint64(key []byte, value uint64) error {
	if string(key) == keyLastVoteTerm && !s.mayVote() {
		return errMayNotVote
	}
	err := s.stable.SetUint64(key, value)
	if err != nil {
		s.abort(err)
	}
	return err
}

// GetUint64 implements raft.StableStore.
func (s *store) GetUint64(key []byte) (uint64, error) { return s.stable.GetUint64(key) }
