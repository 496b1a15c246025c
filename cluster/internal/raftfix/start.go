package raftfix

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// Storage is a server's durable state, in the form that hashicorp/raft requires.
type Storage struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	// Failed is called when the server cannot continue, and must stop it. It may be
	// called more than once, even for one failure and from several goroutines.
	Failed func(error)
	// MayVote reports whether the server may vote now. It may block.
	MayVote func() bool
}

// ErrNoStart reports that hashicorp/raft failed to start.
var ErrNoStart = errors.New("cannot start Raft")

// Start is like raft.NewRaft, but wraps the storage with this package's
// workarounds. If t is a Transport, the server also notices a dead leader on time,
// and acknowledges what it already has; see receiver.
func Start(c *raft.Config, machine raft.FSM, storage Storage, t raft.Transport) (*raft.Raft, error) {
	s := &store{LogStore: storage.Log, stable: storage.Stable, failed: storage.Failed, mayVote: storage.MayVote}
	transport, ok := t.(Transport)
	requests := receiver{transport, s, make(chan raft.RPC)}
	if ok {
		s.mayVote = func() bool {
			if e := transport.failover.election.Load(); e != nil {
				e.votedAt.Store(new(time.Now()))
			}
			return storage.MayVote()
		}
		s.defersReads = true
		transport.leadership.log = s
		t = requests
	}
	r, err := start(c, machine, s, storage.Snapshots, t)
	if ok && err == nil {
		transport.leadership.server.Store(r)
		go requests.run()
		go func(self raft.ServerID) {
			if err := transport.watchLeader(r, self); err != nil {
				storage.Failed(err)
			}
		}(c.LocalID)
	}
	return r, err
}

func start(c *raft.Config, machine raft.FSM, s *store, snaps raft.SnapshotStore, t raft.Transport) (*raft.Raft, error) {
	type outcome struct {
		raft *raft.Raft
		err  error
	}
	if err := s.initBase(snaps); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoStart, err)
	}
	done := make(chan outcome, 1)
	go func() {
		defer close(done)
		r, err := raft.NewRaft(c, machine, s, s, snapshotStore{snaps, s}, t)
		done <- outcome{r, err}
	}()
	o, ok := <-done
	switch {
	case !ok:
		return nil, fmt.Errorf("%w: the log store failed", ErrNoStart)
	case o.err != nil:
		return nil, fmt.Errorf("%w: %w", ErrNoStart, o.err)
	}
	return o.raft, nil
}

// UndoPartialBootstrap undoes a bootstrap that was interrupted between its two writes. The
// library sets the term and then writes the configuration, and will not bootstrap
// if it finds a term. Resetting the term is safe, because a server with no entry,
// no snapshot and no vote has promised nothing.
func UndoPartialBootstrap(storage Storage) error {
	last, err := storage.Log.LastIndex()
	if err != nil || last > 0 {
		return err
	}
	list, err := storage.Snapshots.List()
	if err != nil || len(list) > 0 {
		return err
	}
	if voted, err := storage.Stable.GetUint64([]byte(keyLastVoteTerm)); err == nil && voted > 0 {
		return nil
	}
	if term, err := storage.Stable.GetUint64([]byte(KeyTerm)); err != nil || term == 0 {
		return nil //nolint:nilerr // no term is set; the store reports its own failures
	}
	return storage.Stable.SetUint64([]byte(KeyTerm), 0)
}
