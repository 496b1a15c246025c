package membership

import (
	"context"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/errs"
)

func (w *fakeCluster) DemoteVoter(id raft.ServerID) error {
	i := slices.IndexFunc(w.servers, func(s raft.Server) bool { return s.ID == id })
	w.servers[i].Suffrage = raft.Nonvoter
	return nil
}

// Whether a voter may lose its vote depends only on the voters that remain.
func TestRemainingVotersMustRespond(t *testing.T) {
	t.Parallel()
	changes := map[string]func(context.Context, *Membership) error{
		"demotion": func(ctx context.Context, m *Membership) error { return m.demoteVoter(ctx, "n3@a") },
		"removal":  func(ctx context.Context, m *Membership) error { return m.RemoveMember(ctx, "n3") },
	}
	for name, change := range changes {
		for _, c := range []struct {
			down []string
			want errs.Code
		}{
			{nil, ""},
			{[]string{"n3"}, ""},
			{[]string{"n2"}, errs.LastVoter},
			{[]string{"n2", "n3"}, errs.LastVoter},
		} {
			w, m := newLeader(t, "n1", "n2", "n3")
			for _, node := range c.down {
				delete(w.nodes, node+":1")
			}
			err := change(t.Context(), m)
			if errs.CodeIn(err) != c.want {
				t.Errorf("%s of n3 while %v are down: got %v, want code %q", name, c.down, err, c.want)
			}
			votes := len(w.servers) == 3 && w.servers[2].Suffrage == raft.Voter
			if want := c.want != ""; votes != want {
				t.Errorf("%s of n3 while %v are down: it votes: %t, want %t", name, c.down, votes, want)
			}
		}
	}
}
