package history

import (
	"testing"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/fsm/tree"
)

// A user sees a UUID's history only for the time in which the claim was theirs.
func TestOwnerFilter(t *testing.T) {
	const id, other = "c0000000-0000-4000-8000-000000000001", "c0000000-0000-4000-8000-000000000002"
	change := func(consumer, field, before, after string) audit.Value {
		return audit.Value{Kind: string(tree.ChangedConsumer), Consumer: consumer, Field: field, Before: before, After: after}
	}
	made := func(user string) []audit.Value {
		return []audit.Value{change(id, "project", "", "ml"), change(id, "user", "", user)}
	}
	released := func(consumer, user string) []audit.Value {
		return []audit.Value{change(consumer, "project", "ml", ""), change(consumer, "user", user, "")}
	}
	extended := []audit.Value{change(id, "until", "a", "b")}
	f := ownerFilter{caller: &tree.Caller{User: "ann", Project: "ml"}, state: tree.New(), owners: map[string]claimOwner{}}
	for _, c := range []struct { // newest first
		name    string
		changes []audit.Value
		kept    int
	}{
		{"released together with bob's claim", append(released(id, "ann"), released(other, "bob")...), 2},
		{"ann's is extended", extended, 1},
		{"ann's is made", made("ann"), 2},
		{"bob's is released", released(id, "bob"), 0},
		{"bob's is extended", extended, 0},
		{"bob's is made", made("bob"), 0},
	} {
		r := audit.Record{Kind: audit.Change, User: "root", Client: "192.0.2.1", Targets: []string{other}, Changes: append([]audit.Value(nil), c.changes...)}
		if keep := f.keep(&r); keep != (c.kept > 0) || len(r.Changes) != c.kept {
			t.Errorf("%s: keep() = %t with %d changes, want %t with %d", c.name, keep, len(r.Changes), c.kept > 0, c.kept)
		}
		if r.Client != "" || r.Targets != nil {
			t.Errorf("%s: got client %q and targets %q, want both removed", c.name, r.Client, r.Targets)
		}
	}
}

func TestOwnerFilterKeepsOwnIdleNotices(t *testing.T) {
	const id = "c0000000-0000-4000-8000-000000000001"
	for user, want := range map[string]bool{"ann": true, "bob": false} {
		f := ownerFilter{caller: &tree.Caller{User: user, Project: "ml"}, state: tree.New(), owners: map[string]claimOwner{id: {"ml", "ann"}}}
		r := audit.Record{Kind: audit.Change, Ops: []string{tree.GiveIdleNotice{}.Kind()}, Targets: []string{"consumer:" + id}}
		if got := f.keep(&r); got != want {
			t.Errorf("%s sees the notice of Ann's claim: got %t, want %t", user, got, want)
		}
	}
}

func TestOwnerFilterHidesWhatConcernsOthers(t *testing.T) {
	const id, other = "c0000000-0000-4000-8000-000000000001", "c0000000-0000-4000-8000-000000000002"
	stop, own := tree.StopIdle{}.Kind(), "consumer:"+id
	for name, c := range map[string]struct {
		record audit.Record
		want   bool
	}{
		"stop of her claim":     {audit.Record{Ops: []string{stop}, Targets: []string{own}}, true},
		"withdrawal of notice":  {audit.Record{Ops: []string{tree.WithdrawIdleNotice{}.Kind()}, Targets: []string{own}}, true},
		"a further target":      {audit.Record{Ops: []string{stop}, Targets: []string{own, "consumer:" + other}}, false},
		"a further operation":   {audit.Record{Ops: []string{stop, "claim"}, Targets: []string{own}}, false},
		"another operation":     {audit.Record{Ops: []string{"claim"}, Targets: []string{own}}, false},
		"her job among several": {audit.Record{Targets: []string{"job:1", "job:2"}}, true},
		"another job":           {audit.Record{Targets: []string{"job:1"}}, false},
	} {
		f := ownerFilter{caller: &tree.Caller{User: "ann", Project: "ml"}, state: tree.New(), owners: map[string]claimOwner{id: {"ml", "ann"}}, job: "job:2"}
		r := c.record
		r.Kind, r.User, r.GlobalRequest, r.More, r.MoreChanges = audit.Change, "root", "req-1", 1, 1
		if got := f.keep(&r); got != c.want {
			t.Errorf("%s: got keep() = %t, want %t", name, got, c.want)
		}
		if r.GlobalRequest != "" || r.More != 0 || r.MoreChanges != 0 {
			t.Errorf("%s: got %+v, want no request ID of another user and no counts of omissions", name, r)
		}
	}
	if f := (ownerFilter{}); !f.keep(&audit.Record{Kind: audit.Gap}) {
		t.Error("a gap in the history was dropped, want it kept")
	}
}
