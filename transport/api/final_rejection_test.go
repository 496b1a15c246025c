package api

import (
	"context"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// The tests in this file check that a node that is behind catches up before it rejects a request.

// fallBehind makes the lab's node serve stale reads from the present state, whatever change does.
func (l *storedLab) fallBehind(change func()) {
	node := laggingLeader{laggingNode{l.node, l.node.View()}}
	change()
	l.s.Node = node
}

// laggingLeader is a laggingNode that accepts requests to the leader.
type laggingLeader struct{ laggingNode }

func (laggingLeader) Live(context.Context, cluster.LiveRequest) (cluster.LiveResponse, error) {
	return cluster.LiveResponse{}, nil
}

func TestOldStateEndsNoLease(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "max", claimOp(1, "other", oneCPU), holdOp(1, leased), claimOp(2, "other", oneCPU), holdOp(2, leased))
	l.fallBehind(func() {
		l.txn(200, "max", releaseOp(1))
		l.txn(200, "ann", claimOp(1, "other", oneCPU), holdOp(1, leased))
	})
	renewal := `{"consumers": ["` + claimID(1) + `", "` + claimID(2) + `"]}`
	if got, want := l.want(200, "ann", "POST /v1/holds/renew", renewal), `"gone":["`+claimID(2)+`"]`; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEarlierRolesEndNoLease(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "max", claimOp(1, "other", oneCPU), holdOp(1, leased))
	node := laggingNode{l.node, l.node.View()}
	l.apply(tree.UpdateUser{Name: "ann", Roles: []string{"admin"}})
	l.s = newTestServer(t, node, Config{Auth: earlierAccount{User: "ann", Project: "vision", Roles: []string{"user"}, Token: tokenHash("ann")}})
	l.want(503, "ann", "POST /v1/holds/renew", `{"consumers": ["`+claimID(1)+`"]}`)
}

func TestOldStateRejectsNoReportOfAStop(t *testing.T) {
	l := newStoredLab(t)
	l.fallBehind(func() { l.txn(200, "ann", claimOp(1, "other", oneCPU), holdOp(1, leased)) })
	for n, status := range map[int]int{1: 200, 2: 404} {
		l.want(status, "ann", "POST /v1/holds/stops", `{"consumer": "`+claimID(n)+`", "stop": {"host": "h", "pid": 7, "in_millis": 5000}}`)
	}
}

func TestOldStateRejectsNoFreedName(t *testing.T) {
	l := newStoredLab(t)
	l.want(200, "olga", "POST /v1/populate", `{"providers": [{"name": "gone–a"}, {"name": "kept–a"}]}`)
	l.fallBehind(func() { l.want(200, "olga", "DELETE /v1/providers/gone%E2%80%93a", "") })
	l.want(201, "olga", "POST /v1/providers", `{"name": "gone-a"}`, wire.HeaderNames, wire.NamesDistinct)
	l.want(409, "olga", "POST /v1/providers", `{"name": "kept-a"}`, wire.HeaderNames, wire.NamesDistinct)
}

// replacedLeader knows the join token "new" only after a linearizable read.
type replacedLeader struct {
	*storetest.Node
	caughtUp bool
}

func (n *replacedLeader) Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	n.caughtUp = n.caughtUp || level == cluster.Linearizable
	return n.Node.Read(ctx, level, index)
}

func (n *replacedLeader) RevokeJoinToken(_ context.Context, id string) error {
	if id == "new" && n.caughtUp {
		return nil
	}
	return errs.New(errs.MemberNotFound, nil, "there is no such join token")
}

func TestReplacedLeaderRejectsNoRevocation(t *testing.T) {
	for id, want := range map[string]int{"new": 200, "unknown": 404} {
		s := newTestServer(t, &replacedLeader{Node: newNode()}, Config{})
		if got, body := doRequest(t, s, "DELETE", "/v1/cluster/join-tokens/"+id, ""); got != want {
			t.Errorf("token %s: got %d, want %d: %s", id, got, want, body)
		}
	}
}

// newLeader has an empty queue, to which clients may still return.
type newLeader struct {
	*storetest.Node
	incomplete bool
}

func (n newLeader) Live(context.Context, cluster.LiveRequest) (cluster.LiveResponse, error) {
	return cluster.LiveResponse{Incomplete: n.incomplete}, nil
}

func TestNewLeaderRejectsNoCancellation(t *testing.T) {
	for incomplete, want := range map[bool]int{true: 503, false: 404} {
		s := newTestServer(t, newLeader{newNode(), incomplete}, Config{})
		if got, body := doRequest(t, s, "DELETE", "/v1/queue/0a1b2c3d", ""); got != want {
			t.Errorf("incomplete %v: got %d, want %d: %s", incomplete, got, want, body)
		}
	}
}
