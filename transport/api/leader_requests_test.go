package api

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// leaderRecorder records the requests for what the leader keeps in memory.
type leaderRecorder struct {
	*storetest.Node
	requests []any
}

func (n *leaderRecorder) Live(_ context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error) {
	n.requests = append(n.requests, req)
	return cluster.LiveResponse{}, nil
}

func (n *leaderRecorder) Beat(_ context.Context, b cluster.Beat) error {
	n.requests = append(n.requests, b)
	return nil
}

func (n *leaderRecorder) ChooseOrWait(ctx context.Context, q cluster.SchedulingRequest, turn cluster.WaitOptions) (fsm.Result, *cluster.Waiting, error) {
	n.requests = append(n.requests, turn)
	return n.Node.ChooseOrWait(ctx, q, turn)
}

// want compares the requests since its last call.
func (n *leaderRecorder) want(t *testing.T, what string, want ...any) {
	t.Helper()
	if diff := cmp.Diff(want, n.requests); diff != "" {
		t.Errorf("%s: the requests at the leader differ (-want +got):\n%s", what, diff)
	}
	n.requests = nil
}

func claimUUID(n int) tree.UUID {
	id, _ := tree.ParseUUID(claimID(n))
	return id
}

// The leader knows no policy, so a request must say whose claims it may affect.
func TestRefusalAndDepartureNameTheirCaller(t *testing.T) {
	l := newStoredLab(t)
	leader := &leaderRecorder{Node: l.node}
	l.s.Node = leader
	gpus := []tree.UUID{l.uuidOf("box_gpu0"), l.uuidOf("box_gpu1")}
	refusal := fmt.Sprintf(`{"consumer": %q, "ticket": "t", "devices": [{"provider": %q, "reason": "a"}, {"provider": %q, "reason": "b"}]}`, claimID(1), gpus[0], gpus[1])
	for _, c := range []struct {
		auth  auth.Authenticator
		token string
		want  cluster.Refusal
	}{
		{l, "olga", cluster.Refusal{Caller: "olga"}},
		{l, "ann", cluster.Refusal{Caller: "ann", User: "ann"}},
		{l, "bob", cluster.Refusal{Caller: "bob", User: "bob"}},
		{tokenAuth(callers), "user", cluster.Refusal{Caller: "eva", User: "eva", Project: "ml"}},
	} {
		l.s.Auth = c.auth
		l.want(200, c.token, "POST /v1/queue/refusals", refusal)
		c.want.Consumer, c.want.Ticket = claimUUID(1), "t"
		c.want.Devices = []cluster.Withheld{{Provider: gpus[0], Reason: "a"}, {Provider: gpus[1], Reason: "b"}}
		leader.want(t, "a refusal by "+c.token, cluster.LiveRequest{Refusal: &c.want})

		l.want(200, c.token, "POST /v1/queue/departures", fmt.Sprintf(`{"request_id": %q, "find": {"question": {}, "ticket": "t", "wait_seconds": 9}}`, requestID(99)))
		leader.want(t, "a departure by "+c.token, cluster.LiveRequest{Departure: &cluster.Departure{RequestID: requestID(99), Ticket: "t", Caller: c.want.Caller}})
	}
}

// A client that stops waiting releases the claim that its departure returns.
func TestDepartureReturnsOnlyTheClaimOfItsRequest(t *testing.T) {
	l := newStoredLab(t)
	find := `"find": {"question": {"groups": [{"resources": {"VCPU": 1}}]}, "lease_seconds": 60, "consumers": ["` + claimID(1) + `"]}`
	l.want(200, "ann", "POST /v1/claims", "{"+find+"}", wire.HeaderRequestID, requestID(99).String())
	holder := l.node.View().Tree.HolderOf(claimUUID(1))
	depart := func(token string, request uint32, want wire.DepartureAnswer) {
		t.Helper()
		text := l.want(200, token, "POST /v1/queue/departures", fmt.Sprintf(`{"request_id": %q, %s}`, requestID(request), find))
		if got := decoded[wire.DepartureAnswer](t, text); got != want {
			t.Errorf("request %d of %s: got %+v, want %+v", request, token, got, want)
		}
	}
	depart("ann", 99, wire.DepartureAnswer{Consumer: claimID(1), Holder: holder})
	depart("ann", 98, wire.DepartureAnswer{})
	depart("bob", 99, wire.DepartureAnswer{})
	l.apply(tree.HandOver{Consumer: claimUUID(1), From: holder, To: holder + 100})
	depart("ann", 99, wire.DepartureAnswer{})
}

// A claim with "within" goes before others in the queue. A claim without a turn takes what the queue has reserved.
func TestCallerTakesNoTurnOfOthers(t *testing.T) {
	l, _ := newLeaseLab(t)
	leader := &leaderRecorder{Node: l.node}
	l.s.Node = leader
	l.want(200, "ann", "POST /v1/claims", findCPU)
	leader.want(t, "a claim by ann that does not wait", cluster.WaitOptions{})
	within := fmt.Sprintf(`"ticket": "new", "within": [%q, %q, %q, %q], "lease_seconds"`, claimID(1), claimID(3), claimID(9), claimID(2))
	for token, want := range map[string][]tree.UUID{
		"ann":  {claimUUID(1), claimUUID(2)},
		"bob":  {claimUUID(3)},
		"olga": {claimUUID(1), claimUUID(3), claimUUID(2)},
	} {
		l.want(200, token, "POST /v1/claims", strings.Replace(findCPU, `"for_seconds"`, within, 1))
		leader.want(t, "a nested claim by "+token, cluster.WaitOptions{Within: want})
	}
}
