package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// restartedNode has forgotten its recent changes up to an index.
type restartedNode struct {
	*storetest.Node
	index uint64
}

func (n restartedNode) Changes(after uint64) (feed.Page, error) {
	if after < n.index {
		return feed.Page{}, feed.ErrGone
	}
	return n.Node.Changes(after)
}

// restart leaves the lab's changes only in an audit log.
func (l *storedLab) restart() {
	l.t.Helper()
	dir := l.t.TempDir()
	w, err := audit.Open(dir, audit.Options{
		Node: "n1", Cluster: l.node.ClusterID, FileBytes: 1 << 20, Files: 2, Stall: time.Minute,
		Failed: func(err error) { l.t.Errorf("the audit writer failed: %v", err) },
	})
	if err != nil {
		l.t.Fatal(err)
	}
	for after := uint64(0); after < l.node.View().Index && err == nil; {
		page, errPage := l.node.Changes(after)
		if errPage != nil || len(page.Entries) == 0 {
			l.t.Fatalf("got no changes after index %d, and the error %v", after, errPage)
		}
		for _, e := range page.Entries {
			err = errors.Join(err, w.Add(audit.Entry{Index: e.Index, Term: 1, Data: e.Data, Results: e.Results}))
			after = e.Index
		}
	}
	if err := errors.Join(err, w.Close()); err != nil {
		l.t.Fatal(err)
	}
	l.s = newTestServer(l.t, restartedNode{l.node, l.node.View().Index}, Config{Auth: l, AuditDir: dir})
}

func (l *storedLab) renew(token string, lossesAfter uint64) wire.RenewedHolds {
	l.t.Helper()
	return l.renewClaim(token, 1, lossesAfter)
}

func (l *storedLab) renewClaim(token string, n int, lossesAfter uint64) (resp wire.RenewedHolds) {
	l.t.Helper()
	text := l.want(200, token, "POST /v1/holds/renew", fmt.Sprintf(`{"consumers": [%q], "losses_after": %d}`, claimID(n), lossesAfter))
	if err := json.Unmarshal([]byte(text), &resp); err != nil {
		l.t.Fatal(err)
	}
	return resp
}

// A member may read no history, but must learn from a restarted node that their job was released.
func TestReleaseIsFoundAfterRestart(t *testing.T) {
	for _, expired := range []bool{false, true} {
		l := newStoredLab(t)
		l.txn(200, "bob", claimOp(1, "other", oneCPU), holdOp(1, leased))
		seen := l.node.View().Index
		if expired {
			if err := l.node.EndHolds(); err != nil {
				t.Fatal(err)
			}
		}
		l.txn(200, "olga", `{"release": {"consumers": ["`+claimID(1)+`"]}}`)
		l.restart()
		if got := l.renew("bob", seen).Losses; len(got) != 1 || got[0].Expired || got[0].User != "olga" {
			t.Errorf("expired first: %t: the owner got the losses %+v, want olga's release", expired, got)
		}
		if got := l.renew("ann", seen).Losses; len(got) != 0 {
			t.Errorf("expired first: %t: another user got the losses %+v, want none", expired, got)
		}
		l.apply(tree.RemoveUser{Name: "bob"})
		if got := l.renew("bob", seen).Losses; len(got) != 1 {
			t.Errorf("expired first: %t: the owner's revoked token got the losses %+v, want the release", expired, got)
		}
	}
}

// A line of the audit log has no room for the values of so many claims.
func TestReleaseOfManyClaimsIsFoundAfterRestart(t *testing.T) {
	const claims = 100
	for _, expired := range []bool{false, true} {
		l := newStoredLab(t)
		l.want(200, "olga", "POST /v1/populate", `{"providers": [{"name": "large", "inventories": {"VCPU": {"total": 100}}}]}`)
		var all []string
		for n := 1; n <= claims; n++ {
			l.txn(200, "bob", claimOp(n, "large", oneCPU), holdOp(n, leased))
			all = append(all, `"`+claimID(n)+`"`)
		}
		seen := l.node.View().Index
		if expired {
			if err := l.node.EndHolds(); err != nil {
				t.Fatal(err)
			}
			all = all[claims-1:]
		}
		l.txn(200, "olga", `{"release": {"consumers": [`+strings.Join(all, ", ")+`]}}`)
		l.restart()
		if got := l.renewClaim("bob", claims, seen).Losses; len(got) != 1 || got[0].Expired || got[0].User != "olga" {
			t.Errorf("expired first: %t: the owner got the losses %+v, want olga's release", expired, got)
		}
		if got := l.renewClaim("ann", claims, seen).Losses; len(got) != 0 {
			t.Errorf("expired first: %t: another user got the losses %+v, want none", expired, got)
		}
	}
}

// The claim has reached its end together with many others, so a later release of many claims is not its own.
func TestUnlistedExpiryIsNoRelease(t *testing.T) {
	const claims = 200
	l := newStoredLab(t)
	l.want(200, "olga", "POST /v1/populate", `{"providers": [{"name": "large", "inventories": {"VCPU": {"total": 200}}}]}`)
	var ended tree.EndHolds
	var others []string
	for n := 1; n <= claims; n++ {
		l.txn(200, "bob", claimOp(n, "large", oneCPU), holdOp(n, `"for_seconds": 1`))
		consumer, _ := tree.ParseUUID(claimID(n))
		if n > claims/2 {
			others = append(others, `"`+claimID(n)+`"`)
		} else {
			ended.Holds = append(ended.Holds, tree.EndedHold{Consumer: consumer, Revision: l.node.View().Tree.Revision()})
		}
	}
	seen := l.node.View().Index
	l.apply(ended)
	l.txn(200, "olga", `{"release": {"consumers": [`+strings.Join(others, ", ")+`]}}`)
	l.restart()
	if got := l.renewClaim("bob", claims/2, seen).Losses; len(got) != 0 && !got[0].Expired {
		t.Errorf("got the losses %+v, want no release", got)
	}
}

func TestLossOfAFormerOwnerIsNotShown(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "bob", claimOp(1, "other", oneCPU), holdOp(1, leased))
	l.txn(200, "olga", releaseOp(1))
	l.txn(200, "ann", claimOp(1, "other", oneCPU), holdOp(1, `"for_seconds": 1`))
	consumer, _ := tree.ParseUUID(claimID(1))
	l.apply(tree.EndHolds{Holds: []tree.EndedHold{{Consumer: consumer, Revision: l.node.View().Tree.Revision()}}})
	l.restart()
	if got := l.renew("ann", 0).Losses; len(got) != 1 || !got[0].Expired {
		t.Errorf("got the losses %+v, want only the expiry of ann's own claim", got)
	}
}

func TestReleaseWithTheUserIsFoundAfterRestart(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "bob", claimOp(1, "other", oneCPU), holdOp(1, leased))
	seen := l.node.View().Index
	if err := l.node.EndHolds(); err != nil {
		t.Fatal(err)
	}
	l.apply(tree.RemoveUser{Name: "bob", Release: true})
	l.restart()
	if got := l.renew("bob", seen).Losses; len(got) != 1 || got[0].Expired {
		t.Errorf("got the losses %+v, want a release", got)
	}
}

func TestExpiryIsFoundAfterRestart(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "ann", claimOp(1, "other", oneCPU), holdOp(1, `"for_seconds": 1`)) // the test node's entries are a second apart
	before := l.renew("ann", 0)
	until := *before.Holds[0].Until
	consumer, _ := tree.ParseUUID(claimID(1))
	l.apply(tree.EndHolds{Holds: []tree.EndedHold{{Consumer: consumer, Revision: before.Revisions[claimID(1)]}}})
	l.restart()
	if got := l.renew("ann", before.Index).Losses; len(got) != 1 || !got[0].Expired || got[0].Until.Unix() != until.Unix() {
		t.Errorf("got the losses %+v, want an expiry with the end %v", got, until)
	}
}

func TestRenewalHasTheRevisionOfTheEnd(t *testing.T) {
	l := newStoredLab(t)
	l.txn(200, "ann", claimOp(1, "other", oneCPU), holdOp(1, leased))
	l.txn(200, "ann", holdOp(1, leased+", "+forAnHour))
	want := l.node.View().Tree.Revision()
	if got := l.renew("ann", 0).Revisions[claimID(1)]; got != want {
		t.Errorf("after an extension: got the revision %d, want %d", got, want)
	}
	if err := l.node.EndHolds(); err != nil {
		t.Fatal(err)
	}
	if got := l.renew("ann", 0).Revisions[claimID(1)]; got != want {
		t.Errorf("after the lease has run out: got the revision %d, want %d", got, want)
	}
}
