package raftfix

import (
	"time"

	"github.com/hashicorp/raft"
)

// lateHeartbeat is how long a leader waits for the response to a heartbeat before it asks for the follower's term.
const lateHeartbeat = 100 * time.Millisecond

// A heartbeatCall is a heartbeat that has been sent. Its result is valid once done is closed.
type heartbeatCall struct {
	done chan struct{}
	resp raft.AppendEntriesResponse
	err  error
}

// heartbeat sends a heartbeat, unless the previous one still waits for the follower's disk. If the response
// is late, it is enough that the follower reports no later term. That only extends Raft's lease, on which
// neither commits nor reads rely. It would also satisfy raft.VerifyLeader, which must not be used.
func (t Transport) heartbeat(id raft.ServerID, target raft.ServerAddress, args raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	state := t.leadership.follower(args.Term, id)
	call := state.heartbeat.Swap(nil)
	if call == nil {
		call = &heartbeatCall{done: make(chan struct{})}
		go func() {
			defer close(call.done)
			start := time.Now()
			call.err = t.NetworkTransport.AppendEntries(id, t.hooks.target(id, target), &args, &call.resp)
			if call.err == nil {
				state.roundTrip.Observe(time.Since(start))
				t.hooks.observeResponse(id, &args, &call.resp)
			}
		}()
	}
	follows := make(chan struct{})
	late := time.AfterFunc(lateHeartbeat, func() {
		if t.hooks.follows(args.Term, id, target) {
			close(follows)
		}
	})
	defer late.Stop()
	select {
	case <-call.done:
		*resp = call.resp
		return call.err
	case <-follows:
		state.heartbeat.Store(call)
		*resp = raft.AppendEntriesResponse{Term: args.Term, Success: true}
		return nil
	}
}
