package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/internal/signal"
)

// Term is a term in which this node is the leader and has committed an entry. From
// then on, its commit index covers everything that earlier leaders acknowledged
// (Raft dissertation, section 6.4), and every later index of the term reaches the
// state machine.
type Term struct{ Number uint64 }

// ErrNotLeader is returned by operations that require confirmed leadership.
var ErrNotLeader = errors.New("this node is not the leader, or has not confirmed its leadership yet")

// Leads returns the current term if this node's leadership is confirmed, and
// otherwise nil.
func (r *Replica) Leads() *Term { return r.leaderTerm.Load() }

// watchLeadership handles Raft's notifications of gaining and losing leadership. It
// must receive them promptly, because Raft blocks on the channel.
func (r *Replica) watchLeadership(notifyCh <-chan bool) {
	cancel := func() {}
	defer func() { cancel() }()
	for {
		select {
		case leads := <-notifyCh:
			cancel()
			r.leaderTerm.Store(nil)
			if leads {
				ctx, end := context.WithCancel(context.Background())
				cancel = end
				go r.hooks.Lead(ctx)
			}
		case <-r.stopped:
			return
		}
	}
}

// Confirm records that the first entry of term is committed. ctx must be the
// context that was passed to Hooks.Lead. Confirm returns nil if this node is no
// longer the leader of that term.
func (r *Replica) Confirm(ctx context.Context, term uint64) *Term {
	if r.raft.State() != raft.Leader || r.raft.CurrentTerm() != term {
		return nil
	}
	l := &Term{term}
	r.leaderTerm.Store(l)
	if ctx.Err() != nil { // leadership was lost before the Store above
		r.leaderTerm.CompareAndSwap(l, nil)
		return nil
	}
	r.leaderChanged.Send()
	go r.notifyCommits(ctx, term)
	return l
}

// LeaderChanged returns a channel that is closed when the leader, or this node's
// knowledge of it, next changes. Get the channel before checking the leader.
func (r *Replica) LeaderChanged() <-chan struct{} { return r.leaderChanged.Wait() }

// observeLeader wakes waiters at every change of leader.
func (r *Replica) observeLeader() {
	changes := make(chan raft.Observation, 16)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		now, ok := o.Data.(raft.LeaderObservation)
		if ok && now.LeaderID != "" { // count here, because the channel may drop observations
			r.observe(event.Event{Kind: event.Leader})
		}
		return ok
	})
	r.raft.RegisterObserver(observer)
	go func() {
		for {
			select {
			case <-changes:
				r.leaderChanged.Send()
			case <-r.stopped:
				r.raft.DeregisterObserver(observer)
				return
			}
		}
	}()
}

// replicatesTo reports whether this node is the leader of term and has the server
// id configured at addr.
func (r *Replica) replicatesTo(term uint64, id raft.ServerID, addr raft.ServerAddress) bool {
	if !signal.Closed(r.opened) {
		return false // r.raft is not set yet
	}
	servers, err := r.Configured()
	return err == nil && r.raft.State() == raft.Leader && r.raft.CurrentTerm() == term &&
		slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id && s.Address == addr })
}

// leadsOtherVoters reports whether this node is currently the leader and cannot
// commit on its own. If so, it may replicate entries while its own disk is still
// writing them (see logstore.Ahead). The result cannot be stale, because a change
// of voters is itself an entry, and is never sent ahead.
func (r *Replica) leadsOtherVoters() bool {
	if !signal.Closed(r.opened) {
		return false // r.raft is not set yet
	}
	if r.raft.State() != raft.Leader {
		return false
	}
	servers, err := r.Servers()
	voters := 0
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return err == nil && voters > 1
}

// mayVote reports whether Raft may cast a vote. The server must be cleared to vote,
// and must be in the configuration or pledged to a cluster that is about to
// bootstrap. Once it is in the configuration, its log contains the removal of any
// server that it replaces, so it never votes for a candidate whose log lacks that
// removal.
func (r *Replica) mayVote() bool {
	select {
	case <-r.opened:
	case <-r.stopped:
		return false
	}
	return signal.Closed(r.hooks.Cleared) && (r.owner.Identity().PledgedTo != "" ||
		slices.ContainsFunc(r.raft.GetConfiguration().Configuration().Servers, r.IsSelf))
}
