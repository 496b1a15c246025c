package api

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
)

// The leader checks forwarded commands with Denied. They may have operations that no route offers.
func TestDeniedKnowsEveryOperation(t *testing.T) {
	const ofJobs = "release mark_unused resume end_job "
	const ofClaims = ofJobs + "claim hold hold_terms set_outer set_details hand_over submit_job start_job cancel_jobs interrupt_jobs " +
		"dismiss_jobs withdraw_idle_notice"
	for action, c := range map[string]struct {
		id      auth.Identity
		allowed string
		filler  tree.Op
	}{
		policy.WriteOwnJobs:   {callers["reader"], ofJobs, tree.Release{}},
		policy.WriteOwnClaims: {callers["user"], ofClaims, tree.Release{}},
		policy.WriteHolds:     {callers["member"], ofClaims, tree.Release{}},
		// The operations are empty, so those that need a class or trait of hardware name none.
		policy.OwnHost: {callers["agent"], "create_provider remove_provider rename_provider move_provider cordon uncordon set_unclaimed put_inventories", tree.MoveProvider{}},
	} {
		for _, op := range fsm.Ops() {
			txn := tree.Txn{Caller: &tree.Caller{}, Ops: []tree.Op{c.filler, c.filler, op, c.filler}}
			i, denied := Denied(policy.Default(), c.id, action, &txn)
			got, want := denied == "", slices.Contains(strings.Fields(c.allowed), op.Kind())
			if got != want || (!got && i != 2) {
				t.Errorf("%s with %s: got allowed = %t and the index %d, want %t, and 2 if it is denied", op.Kind(), action, got, i, want)
			}
		}
	}
}

// cancelRecorder records the cancellations that reach the leader's queue.
type cancelRecorder struct {
	*storetest.Node
	one []cluster.Cancellation
	all []cluster.OwnerCancellation
}

func (n *cancelRecorder) Live(_ context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error) {
	if req.Cancel != nil {
		n.one = append(n.one, *req.Cancel)
	}
	if req.CancelAll != nil {
		n.all = append(n.all, *req.CancelAll)
	}
	return cluster.LiveResponse{CanceledAll: req.CancelAll != nil}, nil
}

// Only the leader knows whose a waiting claim is, so the request must carry the limits of the caller's rights.
func TestCancellationCarriesCallersRights(t *testing.T) {
	for _, c := range []struct {
		caller, route, body string
		want                cluster.Cancellation
	}{
		{"admin", "DELETE /v1/queue/0000000a", "", cluster.Cancellation{By: "root"}},
		{"user", "DELETE /v1/queue/0000000a", "", cluster.Cancellation{By: "eva", OwnOnly: true, Project: "ml"}},
		{"admin", "POST /v1/jobs/cancel", `{"jobs": ["0000000a"]}`, cluster.Cancellation{By: "root"}},
		{"user", "POST /v1/jobs/cancel", `{"jobs": ["0000000a"]}`, cluster.Cancellation{By: "eva", OwnOnly: true, Project: "ml"}},
		{"member", "POST /v1/jobs/cancel", `{"jobs": ["0000000a"]}`, cluster.Cancellation{By: "eva", Project: "ml"}},
	} {
		node := cancelAs(t, c.caller, c.route, c.body)
		c.want.ID = "0000000a"
		if !slices.Equal(node.one, []cluster.Cancellation{c.want}) {
			t.Errorf("%s by %s: got the cancellations %+v, want %+v", c.route, c.caller, node.one, c.want)
		}
	}
}

func TestCallerCancelsAllOnlyOfOwnClaims(t *testing.T) {
	own := []cluster.OwnerCancellation{{Owner: cluster.Owner{User: "eva"}, By: "eva", Project: "ml"}}
	for _, c := range []struct {
		caller, route, body string
		want                []cluster.OwnerCancellation
	}{
		{"user", "DELETE /v1/queue?mine=true&login=max", "", own},
		{"user", "DELETE /v1/queue?user=eva&login=max", "", own},
		{"user", "DELETE /v1/queue?user=max", "", nil},
		{"user", "DELETE /v1/queue?login=max", "", nil},
		{"member", "POST /v1/jobs/cancel", `{"mine": true, "login": "max"}`, own},
		{"member", "POST /v1/jobs/cancel", `{"user": "max"}`, nil},
		{"admin", "DELETE /v1/queue?user=max", "", []cluster.OwnerCancellation{{Owner: cluster.Owner{User: "max", Login: "max"}, By: "root"}}},
	} {
		if node := cancelAs(t, c.caller, c.route, c.body); !slices.Equal(node.all, c.want) {
			t.Errorf("%s %s by %s: got the cancellations %+v, want %+v", c.route, c.body, c.caller, node.all, c.want)
		}
	}
}

func cancelAs(t *testing.T, caller, route, body string) *cancelRecorder {
	t.Helper()
	node := &cancelRecorder{Node: newNode()}
	method, path, _ := strings.Cut(route, " ")
	doRequest(t, newTestServer(t, node, Config{Auth: tokenAuth(callers)}), method, path, body, auth.TokenHeader, caller)
	return node
}

// A leader of an earlier release knows nothing of callers, so preconditions must confine the transaction.
func TestPreconditionsConfineCallerBeforeLevel9(t *testing.T) {
	for user, c := range map[string]struct {
		ops  []string
		want tree.PreconditionKind
	}{
		"ann":       {[]string{claimOp(1, "other", oneCPU), holdOp(1, leased)}, tree.OwnClaims},
		"agent:box": {[]string{`{"uncordon": {"provider": "box"}}`}, tree.OwnHost},
	} {
		l := newStoredLab(t)
		l.reconfigure(beforeLevel9{l.node}, Config{})
		var got []tree.Precondition
		l.node.BeforeNext(func(cmd fsm.Command) { got = cmd.Txn.Preconditions })
		l.txn(200, user, c.ops...)
		if !slices.ContainsFunc(got, func(p tree.Precondition) bool { return p.Kind == c.want }) {
			t.Errorf("%s: got the preconditions %+v, want one of the kind %v", user, got, c.want)
		}
	}
}

// Before level 9, a forwarded transaction has no caller, and the leader judges it by its preconditions.
func TestDeniedNeedsConfiningPreconditionsBeforeLevel9(t *testing.T) {
	held, absent, foreign, unknown := claimUUID(1), claimUUID(2), claimUUID(3), claimUUID(4)
	conditions := []tree.Precondition{
		{Kind: tree.ConsumerHeld, Consumer: held, Project: "ml"}, {Kind: tree.ConsumerAbsent, Consumer: absent},
		{Kind: tree.ConsumerHeld, Consumer: foreign, Project: "web"}, {Kind: tree.ConsumerGeneration, Consumer: unknown, Project: "ml"},
	}
	claim := func(project, user string, consumers ...tree.UUID) (op tree.Claim) {
		for _, id := range consumers {
			op.Consumers = append(op.Consumers, tree.ConsumerClaim{Consumer: id, Project: project, User: user, Allocations: make([]tree.AllocationOf, 1)})
		}
		return op
	}
	release := func(consumers ...tree.UUID) tree.Op { return tree.Release{Consumers: consumers} }
	lease := func(id tree.UUID) tree.Op { return tree.SetHold{Consumer: id, Lease: 60} }
	empty := tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: held, Project: "ml", User: "eva"}}}
	for want, transactions := range map[bool][][]tree.Op{
		true: {
			{claim("ml", "eva", held, absent), lease(absent), lease(absent), tree.SetHold{Consumer: held, For: 1}},
			{tree.SetName{Of: tree.OfConsumer, UUID: held}, tree.SetDetails{Consumer: held}, release(held, absent)},
		},
		false: {
			{claim("ml", "eva", absent)}, {claim("web", "eva", held)}, {claim("ml", "max", held)}, {claim("ml", "eva", foreign, held), lease(foreign)},
			{release(foreign, held)}, {release(held, unknown)}, {lease(foreign)}, {tree.SetHold{Consumer: held}},
			{release(held), claim("ml", "eva", held)}, {empty, claim("ml", "eva", held)},
			{tree.SetName{Of: tree.OfConsumer, UUID: foreign}}, {tree.SetDetails{Consumer: foreign}},
		},
	} {
		for _, ops := range transactions {
			if _, denied := Denied(policy.Default(), callers["member"], policy.WriteHolds, &tree.Txn{Preconditions: conditions, Ops: ops}); (denied == "") != want {
				t.Errorf("%+v: got the denied action %q, want allowed = %t", ops, denied, want)
			}
		}
	}
	for host, want := range map[string]bool{"x": true, "y": false} {
		txn := tree.Txn{Preconditions: []tree.Precondition{{Kind: tree.OwnHost, Provider: tree.ByName(host)}}, Ops: []tree.Op{tree.MoveProvider{}}}
		if _, denied := Denied(policy.Default(), callers["agent"], policy.OwnHost, &txn); (denied == "") != want {
			t.Errorf("the agent of x, confined to %s: got the denied action %q, want allowed = %t", host, denied, want)
		}
	}
}

// beforeLevel8 is a node of a cluster with a member that cannot confine a caller to their own claims.
type beforeLevel8 struct{ *storetest.Node }

func (n beforeLevel8) Read(context.Context, cluster.Level, uint64) (*fsm.View, error) {
	older := *n.View()
	older.Tree = older.Tree.WithRules(tree.RulesFourth - 1)
	return &older, nil
}

func TestCallerWhomOldMembersCannotConfineIsRejected(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "bob", claimOp(1, "other", oneCPU), holdOp(1, leased))
	l.s.Node = beforeLevel8{l.node}
	l.txn(503, "ann", releaseOp(1))
	l.want(503, "ann", "POST /v1/claims", findCPU)
	l.apply(tree.RemoveUser{Name: "bob"})
	l.s.Node = beforeLevel9{l.node}
	l.txn(401, "bob", releaseOp(1))
	l.wantOwners("vision/bob")
}
