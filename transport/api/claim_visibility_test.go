package api

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// newOwnersLab returns a lab with these claims, of which only 4 and 5 have no end:
//
//	1 vision/bob   2 web/dan   3 vision/ann   4 vision/ann   5 vision/bob   6 web/bob
func newOwnersLab(t *testing.T) *storedLab {
	t.Helper()
	l := newStoredLab(t)
	for i, owner := range []string{"vision/bob", "web/dan", "vision/ann", "vision/ann", "vision/bob", "web/bob"} {
		project, user, _ := strings.Cut(owner, "/")
		claim := existingClaim{project: project, user: user, hold: tree.SetHold{Lease: 60}}
		if i+1 == 4 || i+1 == 5 {
			claim.hold = tree.SetHold{}
		}
		l.apply(claim.ops(claimUUID(i+1), "")...)
	}
	return l
}

// claimsShown requests a route for each claim of newOwnersLab, and returns the numbers of those for which it succeeds.
func (l *storedLab) claimsShown(token, route string) (numbers string) {
	for n := 1; n <= 6; n++ {
		if status, _ := doRequest(l.t, l.s, "GET", fmt.Sprintf(route, claimID(n)), "", auth.TokenHeader, token); status == 200 {
			numbers += fmt.Sprint(n)
		}
	}
	return numbers
}

// claimsIn returns the numbers of the claims of newOwnersLab that a field of a response names.
func claimsIn(t *testing.T, response, field string) (numbers string) {
	t.Helper()
	text := string(decoded[map[string]json.RawMessage](t, response)[field])
	for n := 1; n <= 6; n++ {
		if strings.Contains(text, claimID(n)) {
			numbers += fmt.Sprint(n)
		}
	}
	return numbers
}

func TestMemberSeesOnlyOwnClaimsAndHoldsOfTheProject(t *testing.T) {
	l := newOwnersLab(t)
	all := fmt.Sprintf(`{"losses_after": 0, "consumers": [%q, %q, %q, %q, %q, %q]}`, claimID(1), claimID(2), claimID(3), claimID(4), claimID(5), claimID(6))
	check := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got the claims %q, want %q", what, got, want)
		}
	}
	renew := func(token, field string) string {
		return claimsIn(t, l.want(200, token, "POST /v1/holds/renew", all), field)
	}
	check("the holds", l.claimsShown("bob", "/v1/consumers/%s/hold?endless=true"), "1356")
	check("the stops", l.claimsShown("bob", "/v1/consumers/%s/stops"), "1356")
	check("the list", claimsIn(t, l.want(200, "bob", "GET /v1/holds", ""), "holds"), "136")
	check("the list of dan", claimsIn(t, l.want(200, "bob", "GET /v1/holds?user=dan", ""), "holds"), "")
	check("the list of the project", claimsIn(t, l.want(200, "bob", "GET /v1/holds?project=vision", ""), "holds"), "13")
	check("a member's renewal", renew("bob", "holds"), "1356")
	check("a user's renewal", renew("ann", "holds"), "34")

	l.node.Behind = 1 // the node passes on a claim that it does not know yet
	l.apply(tree.Release{Consumers: []tree.UUID{claimUUID(1)}})
	l.apply(existingClaim{project: "vision", user: "bob", hold: tree.SetHold{Lease: 60}}.ops(claimUUID(1), "")...)
	check("a user's renewal at a node that is behind", renew("ann", "holds"), "34")
	l.node.Behind = 0

	if err := l.node.EndHolds(); err != nil {
		t.Fatal(err)
	}
	check("what a member can resume", renew("bob", "resumable"), "16")
	check("what a user can resume", renew("ann", "resumable"), "3")
	check("a member's losses", renew("bob", "losses"), "136")
	check("a user's losses", renew("ann", "losses"), "3")

	// Without the bound, the holder of a claim that only others may resume would take it for released.
	record, _ := l.node.View().Tree.ExpiredClaim(claimUUID(2))
	if got := l.renewClaim("bob", 2, 0).ResumableFrom; got != record.Hold.Fence+1 {
		t.Errorf("got the lowest resumable fence %d, want %d", got, record.Hold.Fence+1)
	}
	seen := l.node.View().Index
	l.txn(200, "olga", releaseOp(1), releaseOp(2), releaseOp(6))
	releases := fmt.Sprintf(`{"losses_after": %d, "consumers": [%q, %q]}`, seen, claimID(1), claimID(2))
	check("the releases of expired claims", claimsIn(t, l.want(200, "bob", "POST /v1/holds/renew", releases), "losses"), "1")
}

func TestUserReadsOnlyHistoryOfOwnClaims(t *testing.T) {
	l := newOwnersLab(t)
	l.txn(200, "olga", releaseOp(1), releaseOp(4), `{"name_consumer": {"consumer": "`+claimID(2)+`", "name": "theirs"}}`,
		`{"name_consumer": {"consumer": "`+claimID(3)+`", "name": "mine"}}`)
	l.txn(200, "olga", holdOp(3, forAnHour))
	l.restart()
	if got := l.want(200, "ann", "GET /v1/history?of=mine", ""); !strings.Contains(got, `"until"`) || strings.Contains(got, `"client"`) {
		t.Errorf("got %s, want the new end without the address of the administrator", got)
	}
	if got, want := l.claimsShown("ann", "/v1/history?of=%s"), "34"; got != want {
		t.Errorf("got the histories of the claims %q, want %q", got, want)
	}
	for subject, status := range map[string]int{"mine": 200, "consumer:mine": 200, "theirs": 403, "other": 403, "provider:other": 403, "vision": 403, "project:vision": 403, "project:mine": 403} {
		l.want(status, "ann", "GET /v1/history?of="+subject, "")
	}
	if got, want := claimsIn(t, l.want(200, "ann", "GET /v1/history?of="+claimID(4), ""), "records"), "4"; got != want {
		t.Errorf("got records about the claims %q, want only %q", got, want)
	}
}

func TestMemberSeesOnlyTheIDsOfProcessesBesideAClaim(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "bob", claimOp(1, "box_gpu0", oneGPU), holdOp(1, leased))
	report := tree.SetUnclaimed{Host: tree.ByName("box")}
	for i, gpu := range []string{"box_gpu0", "box_gpu1", "box_gpu0", "box_gpu0"} {
		report.Uses = append(report.Uses, tree.UnclaimedUse{PID: uint32(i + 1), User: "eve", Command: "train", Providers: []tree.UUID{l.uuidOf(gpu)}})
	}
	l.apply(report)
	for token, want := range map[string][]string{"bob": {"1//", "3//", "4//"}, "olga": {"1/eve/train", "3/eve/train", "4/eve/train"}} {
		var got []string
		for _, u := range decoded[wire.HoldAnswer](t, l.want(200, token, "GET /v1/consumers/"+claimID(1)+"/hold", "")).Unclaimed {
			got = append(got, fmt.Sprintf("%d/%s/%s", u.Holder.PID, u.Holder.User, u.Holder.Command))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the processes %q, want %q", token, got, want)
		}
	}
}
