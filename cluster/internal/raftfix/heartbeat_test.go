package raftfix

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

// A follower's term stands in for a late response only to a heartbeat, which acknowledges nothing.
func TestLateResponse(t *testing.T) {
	actual := raft.AppendEntriesResponse{Term: 3}
	for _, c := range []struct {
		name    string
		request raft.AppendEntriesRequest
		follows bool
		want    raft.AppendEntriesResponse
	}{
		{"heartbeat to a follower", raft.AppendEntriesRequest{Term: 2}, true, raft.AppendEntriesResponse{Term: 2, Success: true}},
		{"heartbeat to a server in a later term", raft.AppendEntriesRequest{Term: 2}, false, actual},
		{"first entry", raft.AppendEntriesRequest{Term: 2, Entries: []*raft.Log{{Index: 1}}}, true, actual},
		{"comparison of logs", raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1}, true, actual},
	} {
		runVirtual(t, c.name, func(t *testing.T) {
			p := newPair(t, Hooks{Follows: func(term uint64, _ raft.Server) bool { return c.follows || term >= actual.Term }})
			var got raft.AppendEntriesResponse
			result := inBackground(func() error { return p.leader.AppendEntries("f", "f:1", &c.request, &got) })
			rpc := <-p.follower.Consumer()
			time.Sleep(2 * lateHeartbeat)
			rpc.Respond(&actual, nil)
			must(t, <-result)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("the response differs (-want +got):\n%s", diff)
			}
		})
	}
}
