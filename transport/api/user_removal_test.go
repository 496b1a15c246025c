package api

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// nodeWithQueue has one waiting claim each of ann and bob. Its leader refuses every change while refusal is set.
type nodeWithQueue struct {
	*storetest.Node
	refusal, liveError error
	canceled           []string
}

func (n *nodeWithQueue) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if n.refusal != nil {
		return fsm.Result{}, n.refusal
	}
	return n.Node.Propose(ctx, cmd)
}

func (n *nodeWithQueue) Live(_ context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error) {
	if req.Cancel != nil {
		n.canceled = append(n.canceled, req.Cancel.ID)
	}
	return cluster.LiveResponse{Queue: []cluster.QueueItem{{ID: "a", User: "ann"}, {ID: "b", User: "bob"}}}, n.liveError
}

func TestOnlyAcceptedUserRemovalCancelsWaitingClaims(t *testing.T) {
	for name, c := range map[string]struct {
		query              string
		refusal, liveError error
		want               wire.Code
		canceled           []string
	}{
		"accepted":               {query: "release=true", canceled: []string{"a"}},
		"without release":        {canceled: []string{"a"}},
		"dry run":                {query: "release=true&dry_run=true"},
		"a voter lacks memory":   {query: "release=true", refusal: errs.New(errs.TooLarge, nil, "no"), want: wire.CodeTooLarge},
		"the leader is busy":     {refusal: errs.New(errs.Busy, nil, "no"), want: wire.CodeBusy},
		"the cancellation fails": {liveError: errs.New(errs.NoLeader, nil, "no"), want: wire.CodeOutcomeUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			l := newStoredLab(t)
			node := &nodeWithQueue{Node: l.node, refusal: c.refusal, liveError: c.liveError}
			status, text := doRequest(t, newTestServer(t, node, Config{Auth: l}), "DELETE", "/v1/users/ann?"+c.query, "",
				auth.TokenHeader, "olga", wire.HeaderRequestID, requestID(99).String())
			if (status == 200) != (c.want == "") || !strings.Contains(text, string(c.want)) {
				t.Errorf("got %d %s, want the code %q", status, text, c.want)
			}
			if !slices.Equal(node.canceled, c.canceled) {
				t.Errorf("got the cancellations %v, want %v", node.canceled, c.canceled)
			}
		})
	}
}
