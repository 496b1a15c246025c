package api

import (
	"context"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
)

// upgradedNode is a node whose cluster has reached level 9 after all of its claims began.
type upgradedNode struct{ *storetest.Node }

func (n upgradedNode) Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	view, err := n.Node.Read(ctx, level, index)
	if err != nil {
		return nil, err
	}
	m := fsm.NewDryRun(view)
	_, err = m.Apply(view.Index+1, fsm.EncodeLevel(n.Now(), fsm.LevelLab, [16]byte{1}))
	return m.View(), err
}

// newOwnerlessLab returns a lab in which claim 1 has a lease and claim 2 an end. Neither has a user.
func newOwnerlessLab(t *testing.T) *storedLab {
	t.Helper()
	l := newStoredLab(t)
	for i, hold := range []tree.SetHold{{Lease: 60}, {For: 3600e6}} {
		hold.Consumer, _ = tree.ParseUUID(claimID(i + 1))
		allocations := []tree.AllocationOf{{Provider: tree.ByName("other"), Class: "VCPU", Amount: 1}}
		l.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: hold.Consumer, Allocations: allocations}}}, hold)
	}
	return l
}

// reconfigure replaces the server, which goes on with the same request IDs.
func (l *storedLab) reconfigure(node Node, c Config) {
	c.Auth = l
	next := newTestServer(l.t, node, c)
	next.NewRequestID = l.s.NewRequestID
	l.s = next
}

func (l *storedLab) upgrade() { l.reconfigure(upgradedNode{l.node}, Config{}) }

// renewsBoth renews claims 1 and 2, and reports whether the response describes both.
func (l *storedLab) renewsBoth(token string) bool {
	l.t.Helper()
	text := l.want(200, token, "POST /v1/holds/renew", `{"consumers": ["`+claimID(1)+`", "`+claimID(2)+`"]}`)
	_, holds, _ := strings.Cut(text, `"holds"`)
	return strings.Contains(holds, claimID(1)) && strings.Contains(holds, claimID(2))
}

func TestRenewalGivesNoClaimAUser(t *testing.T) {
	l := newOwnerlessLab(t)
	l.upgrade()
	for token, want := range map[string]bool{"max": true, "ann": false} {
		if got := l.renewsBoth(token); got != want {
			t.Errorf("%s has renewed the claims: got %t, want %t", token, got, want)
		}
	}
	l.wantOwners("/", "/")
}

func TestClaimWithoutUserIsForOperators(t *testing.T) {
	l := newOwnerlessLab(t)
	for token, want := range map[string]bool{"ann": true, "max": false} {
		text := l.want(200, token, "GET /v1/consumers/"+claimID(2)+"/hold", "")
		if got := strings.Contains(text, `"other_user":true`); got != want {
			t.Errorf("other_user for %s: got %t, want %t", token, got, want)
		}
	}
}

func TestRemovalNamesClaimsThatItCannotRelease(t *testing.T) {
	l := newOwnerlessLab(t)
	l.upgrade()
	if got, want := l.want(200, "olga", "DELETE /v1/users/max?release=true", ""), `"unowned":["`+claimID(1)+`","`+claimID(2)+`"]`; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
	l.wantOwners("/", "/")
	if got := l.want(404, "olga", "DELETE /v1/users/max?release=true", ""); !strings.Contains(got, claimID(1)) {
		t.Errorf("the second removal: got %s, want the claim %s", got, claimID(1))
	}
}

func TestLimitsForEveryUserFollowThePolicy(t *testing.T) {
	l := newStoredLab(t)
	l.apply(tree.SetUserLimit{User: tree.EveryUser, Class: "VCPU", Amount: 0})
	standard := l.s
	p, err := policy.New(policy.Secure, []byte(policy.WriteConsumers+": 'role:admin or role:user'"))
	if err != nil {
		t.Fatal(err)
	}
	l.reconfigure(l.node, Config{Policy: p})
	l.want(200, "ann", "POST /v1/claims", findCPU)
	l.want(409, "bob", "POST /v1/claims", findCPU)
	l.s = standard
	l.txn(409, "ann", claimOp(1, "other", oneCPU), holdOp(1, forAnHour))
}

func TestOnlyNewTokenIsNotReplaced(t *testing.T) {
	l := newStoredLab(t)
	l.reconfigure(l.node, Config{OtherUsers: func(string) string { return "" }})
	const route = "PUT /v1/users/ann/tokens/laptop?only_new=true"
	l.node.BeforeNext(func(fsm.Command) { l.apply(tree.SetUserToken{User: "ann", Token: "laptop", Hash: tokenHash("first")}) })
	l.want(409, "olga", route, `{"token_sha256": "`+strings.Repeat("ab", 32)+`"}`)
	l.want(200, "first", "GET /v1/whoami", "")
}
