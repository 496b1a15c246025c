package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/replacement"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// change edits the description that the node at addr gives of itself.
func (w *fakeCluster) change(addr string, edit func(*peer.Hello)) {
	h := w.nodes[addr]
	edit(&h)
	w.nodes[addr] = h
}

// join starts the server that j names, and sends its request.
func (w *fakeCluster) join(t *testing.T, m *Membership, j joinRequest) error {
	w.nodes[j.Peer] = peer.Hello{NodeID: peer.NodeOf(j.RaftID), RaftID: j.RaftID, Peer: j.Peer, NonVoter: j.NonVoter, Level: fsm.Level}
	return m.handleJoin(t.Context(), j)
}

func TestJoinChecksTheServerAtTheAddress(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*peer.Hello){
		"another server":  func(h *peer.Hello) { h.RaftID = "n2@b" },
		"another cluster": func(h *peer.Hello) { h.ClusterID = "other" },
		"an old version":  func(h *peer.Hello) { h.Level-- },
	} {
		w, m := newLeader(t, "n1")
		w.change("n2:1", change)
		err := m.AddMember(t.Context(), "n2@a", "n2:1", true)
		if errs.CodeIn(err) != errs.Invalid || len(w.servers) != 1 {
			t.Errorf("%s: got %v and the members %v, want the code %s and only n1", name, err, w.servers, errs.Invalid)
		}
	}
}

// A newcomer evicts a member only if that member is down, and the newcomer is entitled to its place.
func TestJoinEvictsNoMemberWithoutCause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		request joinRequest
		down    string
		want    errs.Code
	}{
		"the ID of a member that is down":    {joinRequest{RaftID: "n3@b", Peer: "new:1"}, "n3:1", errs.MemberExists},
		"rebuilt beside the original":        {joinRequest{RaftID: "n3@b", Peer: "new:1", Rebuilt: true}, "", errs.MemberExists},
		"replacing a running member":         {joinRequest{RaftID: "n4@a", Peer: "new:1", Replaces: "n3"}, "", errs.MemberExists},
		"a non-voter at a voter's address":   {joinRequest{RaftID: "n4@a", Peer: "n3:1", NonVoter: true}, "", errs.MemberExists},
		"replacing without a token":          {joinRequest{RaftID: "n4@a", Peer: "new:1", Replaces: "n3"}, "n3:1", errs.Forbidden},
		"a member's address without a token": {joinRequest{RaftID: "n4@a", Peer: "n3:1"}, "", errs.Forbidden},
	} {
		w, m := newLeader(t, "n1", "n2", "n3")
		delete(w.nodes, c.down)
		want := slices.Clone(w.servers)
		if err := w.join(t, m, c.request); errs.CodeIn(err) != c.want {
			t.Errorf("%s: got %v, want the code %s", name, err, c.want)
		}
		if !slices.Equal(w.servers, want) {
			t.Errorf("%s: got the members %v, want %v", name, w.servers, want)
		}
	}
}

// Members that swap their addresses would otherwise be a way in without a token.
func TestNewcomerCannotSwapAddresses(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1", "n2", "n3")
	w.nodes["n2:1"] = w.nodes["n3:1"]
	if err := w.join(t, m, joinRequest{RaftID: "n4@a", Peer: "n3:1"}); errs.CodeIn(err) != errs.Forbidden {
		t.Errorf("got %v, want the code %s", err, errs.Forbidden)
	}
}

func TestTokenAdmitsOneServerUntilItExpires(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1")
	_, used, usedErr := m.MakeJoinToken(t.Context(), "", 2*time.Hour)
	_, expired, expiredErr := m.MakeJoinToken(t.Context(), "", time.Hour)
	if err := errors.Join(usedErr, expiredErr, w.join(t, m, joinRequest{RaftID: "n2@a", Peer: "n2:1", Token: used})); err != nil {
		t.Fatal(err)
	}
	w.elapsed = time.Hour
	for reason, token := range map[string]string{"already used": used, "expired at": expired} {
		err := w.join(t, m, joinRequest{RaftID: "n3@a", Peer: "n3:1", Token: token})
		if errs.CodeIn(err) != errs.Forbidden || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, want the code %s and the reason %q", err, errs.Forbidden, reason)
		}
	}
}

func TestLimitsOfTokenExemptions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		exemption, node string
		elapsed         time.Duration
		remove          string
		want            errs.Code
	}{
		"a founder":                {exemption: fsm.FoundersID, node: "n3"},
		"a late founder":           {exemption: fsm.FoundersID, node: "n3", elapsed: time.Hour, want: errs.Forbidden},
		"a removed founder":        {exemption: fsm.FoundersID, node: "n2", remove: "n2", want: errs.Forbidden},
		"not at a join address":    {exemption: fsm.FoundersID, node: "n4", want: errs.Forbidden},
		"a returning node":         {exemption: fsm.ReturnID("n4"), node: "n4"},
		"another node's exemption": {exemption: fsm.ReturnID("n4"), node: "n3", want: errs.Forbidden},
	} {
		w, m := newLeader(t, "n1", "n2")
		exemption := joinTokenRequest{Op: fsm.JoinTokenMake, Life: time.Hour, Token: fsm.JoinToken{ID: c.exemption, Hash: [32]byte{1}}}
		if _, err := m.changeJoinToken(t.Context(), exemption); err != nil {
			t.Fatal(err)
		}
		if c.remove != "" {
			if err := m.RemoveMember(t.Context(), c.remove); err != nil {
				t.Fatal(err)
			}
		}
		w.elapsed = c.elapsed
		if err := w.join(t, m, joinRequest{RaftID: c.node + "@a", Peer: c.node + ":1"}); errs.CodeIn(err) != c.want {
			t.Errorf("%s: got %v, want the code %q", name, err, c.want)
		}
	}
}

// A used token is bound to one server, not to its node ID, which any holder of the token could give itself.
func TestOnlyTheSameServerMayRepeatItsToken(t *testing.T) {
	t.Parallel()
	_, m := newLeader(t, "n1")
	_, token, err := m.MakeJoinToken(t.Context(), "n2", time.Hour)
	if err := errors.Join(err, m.useJoinToken("n2@a", token)); err != nil {
		t.Fatal(err)
	}
	if err := m.useJoinToken("n2@a", token); err != nil {
		t.Errorf("the same server: got %v, want nil", err)
	}
	if err := m.useJoinToken("n2@b", token); errs.CodeIn(err) != errs.Forbidden {
		t.Errorf("another server of the node: got %v, want the code %s", err, errs.Forbidden)
	}
}

func TestTokenMustMatch(t *testing.T) {
	t.Parallel()
	_, m := newLeader(t, "n1")
	token := "tnj-" + strings.Repeat("1", 16) + "-" + strings.Repeat("2", 64)
	otherSecret := strings.ReplaceAll(token, "2", "3")
	if _, err := m.AddJoinToken(t.Context(), token, "n2", time.Hour); err != nil {
		t.Fatal(err)
	}
	if _, err := m.AddJoinToken(t.Context(), otherSecret, "n2", time.Hour); errs.CodeIn(err) != errs.Invalid {
		t.Errorf("a second token with the same ID: got %v, want the code %s", err, errs.Invalid)
	}
	for _, c := range [][2]string{{"n2@a", otherSecret}, {"n3@a", token}, {"n2@a", "malformed"}} {
		if err := m.useJoinToken(c[0], c[1]); errs.CodeIn(err) != errs.Forbidden {
			t.Errorf("%s with the token %s: got %v, want the code %s", c[0], c[1], err, errs.Forbidden)
		}
	}
}

// A server that is removed before it knows that it was added still asks to join.
func TestRemovalRevokesTokenOfJoiningServer(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1")
	var requests []joinRequest
	for _, node := range []string{"n2", "n3"} {
		_, token, err := m.MakeJoinToken(t.Context(), "", time.Hour)
		j := joinRequest{RaftID: node + "@a", Peer: node + ":1", Token: token}
		if err := errors.Join(err, w.join(t, m, j)); err != nil {
			t.Fatal(err)
		}
		w.servers[len(w.servers)-1].Suffrage = raft.Nonvoter
		requests = append(requests, j)
	}
	for _, j := range requests {
		if err := errors.Join(m.useJoinToken(j.RaftID, j.Token), m.RemoveMember(t.Context(), peer.NodeOf(j.RaftID))); err != nil {
			t.Fatal(err)
		}
		if err := w.join(t, m, j); errs.CodeIn(err) != errs.Forbidden {
			t.Errorf("%s after its removal: got %v, want the code %s", j.RaftID, err, errs.Forbidden)
		}
	}
}

// A rebuilt server takes its predecessor's place and no other, even if the leader changes before it is added.
func TestDisplacementRecordsSuccessor(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1", "n2", "n3")
	m.Level = fsm.Level
	if err := m.displace(t.Context(), w.servers[2], joinRequest{RaftID: "n3@b", Peer: "n3:1"}); err != nil {
		t.Fatal(err)
	}
	if got := replacement.Decode(w.View().JoinTokens())["n3@a"]; got.State != replacement.Replaced || got.Successor != "n3@b" {
		t.Errorf("got the record %+v, want n3@a replaced by n3@b", got)
	}
	if err := w.join(t, m, joinRequest{RaftID: "n3@b", Peer: "n3:1"}); err != nil {
		t.Errorf("the repeated request without a token: got %v, want nil", err)
	}
}

func TestFullClusterGivesUpOnlyReplacedMember(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		members  int
		state    replacement.State // of the last member
		down     bool
		want     errs.Code
		wantGone int
	}{
		{MembersMax - 1, replacement.Replaced, true, "", 0},
		{MembersMax, replacement.Replaced, true, "", 1},
		{MembersMax, replacement.Replaced, false, errs.Invalid, 0},
		{MembersMax, replacement.Demoted, true, errs.Invalid, 0},
	} {
		w, m := newLeader(t, "n1")
		m.Level = fsm.Level
		for i := 1; i < c.members; i++ {
			w.addNonVoters(fmt.Sprint("m", i))
		}
		last := w.servers[c.members-1]
		if c.down {
			delete(w.nodes, string(last.Address))
		}
		if err := m.storeRecord(last.ID, replacement.Record{State: c.state}); err != nil {
			t.Fatal(err)
		}
		if gone, err := m.findDisplaced(t.Context(), joinRequest{RaftID: "n2@a", Peer: "n2:1"}, w.servers, true); errs.CodeIn(err) != c.want || len(gone) != c.wantGone {
			t.Errorf("%+v: got the displaced members %v, %v; want %d and the code %q", c, gone, err, c.wantGone, c.want)
		}
	}
}

func TestMembersSwapAddresses(t *testing.T) {
	t.Parallel()
	w, m := newLeader(t, "n1", "n2", "n3")
	w.nodes["n2:1"], w.nodes["n3:1"] = w.nodes["n3:1"], w.nodes["n2:1"]
	second, third := joinRequest{RaftID: "n2@a", Peer: "n3:1"}, joinRequest{RaftID: "n3@a", Peer: "n2:1"}
	err := errors.Join(w.join(t, m, second), w.join(t, m, third), w.join(t, m, second))
	want := []raft.Server{{ID: "n1@a", Address: "n1:1"}, {ID: "n3@a", Address: "n2:1"}, {ID: "n2@a", Address: "n3:1"}}
	if err != nil || !slices.Equal(w.servers, want) {
		t.Errorf("got the members %v, %v; want %v", w.servers, err, want)
	}
}

func (w *fakeCluster) HasMember(node string) bool {
	return slices.ContainsFunc(w.servers, func(s raft.Server) bool { return peer.NodeOf(string(s.ID)) == node })
}

// A node with a valid certificate that is no member may speak only for itself, and only to join.
func TestCallsOfNonMembers(t *testing.T) {
	t.Parallel()
	_, m := newLeader(t, "n1", "n2")
	from := func(node string) context.Context { return peer.WithName(t.Context(), node) }
	for name, c := range map[string]struct {
		rejected *peer.Error
		allowed  bool
	}{
		"a member's operation":       {m.Admits(from("n2"), peer.VerbAdmin), true},
		"a non-member's operation":   {m.Admits(from("n3"), peer.VerbAdmin), false},
		"a removed node's report":    {m.Admits(from("n3"), peer.VerbClearance), true},
		"a node's own join":          {m.authorizeJoin(from("n3"), joinRequest{RaftID: "n3@a"}), true},
		"a forwarded join":           {m.authorizeJoin(from("n2"), joinRequest{RaftID: "n3@a"}), true},
		"a join in a member's name":  {m.authorizeJoin(from("n3"), joinRequest{RaftID: "n2@b"}), false},
		"a pledge to a lower ID":     {m.authorizePledge(from("n0"), pledgeRequest{Node: "n0"}), true},
		"a pledge to the same ID":    {m.authorizePledge(from("n1"), pledgeRequest{Node: "n1"}), false},
		"a pledge in another's name": {m.authorizePledge(from("n0"), pledgeRequest{Node: "m0"}), false},
	} {
		if (c.rejected == nil) != c.allowed {
			t.Errorf("%s: got %v, want it allowed: %t", name, c.rejected, c.allowed)
		}
	}
}
