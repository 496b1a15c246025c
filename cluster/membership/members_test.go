package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/errs"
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
	if err := errors.Join(err, m.useJoinToken(t.Context(), "n2@a", token)); err != nil {
		t.Fatal(err)
	}
	if err := m.useJoinToken(t.Context(), "n2@a", token); err != nil {
		t.Errorf("the same server: got %v, want nil", err)
	}
	if err := m.useJoinToken(t.Context(), "n2@b", token); errs.CodeIn(err) != errs.Forbidden {
		t.Errorf("another server of the node: got %v, want the code %s", err, errs.Forbidden)
	}
}
