package propose_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/propose"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A search that a follower has forwarded without a response may still be executed, whatever the leader says to the next.
func TestRejectionAfterUnansweredForwardIsUnknown(t *testing.T) {
	for _, unanswered := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			leader, calls := hop{}.start(t), 0
			follower := hop{call: func(ctx context.Context, _ peer.Verb, body []byte) ([]byte, error) {
				if calls++; calls <= unanswered {
					return nil, &peer.CallError{Sent: true, Err: io.ErrUnexpectedEOF}
				}
				return leader.HandleChoose(ctx, body)
			}}.start(t)
			result, err := follower.Choose(t.Context(), propose.SchedulingRequest{RequestID: tree.UUID(uuid.Must(uuid.NewV7())), Choice: candidates.Choice{
				Request:   candidates.Request{Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "VCPU", Amount: 1}}}}},
				Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{1}}},
			}})
			e, _ := errors.AsType[*errs.Error](err)
			switch {
			case calls != unanswered+1:
				t.Errorf("got %d calls and the error %v, want %d calls", calls, err, unanswered+1)
			case unanswered == 0 && result.Refused == nil:
				t.Errorf("got %+v, %v; want a rejection", result, err)
			case unanswered > 0 && (e == nil || e.Code != errs.OutcomeUnknown):
				t.Errorf("got %+v, %v after an unanswered call; want an unknown outcome", result, err)
			}
		})
	}
}

// The leader's queue rejects a user's explicit claim without the log, so an unanswered call may still make that claim.
func TestQueueRejectionAfterUnansweredForwardIsUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		action      string
		unanswered  int
		replayed    bool
		wantUnknown bool
	}{
		"an unanswered call":           {action: tree.WriteOwnClaims, unanswered: 1, wantUnknown: true},
		"one call":                     {action: tree.WriteOwnClaims},
		"a stored rejection":           {action: tree.WriteOwnClaims, unanswered: 1, replayed: true},
		"a caller who skips the queue": {action: "treenode:consumers:write", unanswered: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				calls := 0
				follower := hop{call: func(context.Context, peer.Verb, []byte) ([]byte, error) {
					if calls++; calls <= c.unanswered {
						return nil, &peer.CallError{Sent: true, Err: io.ErrUnexpectedEOF}
					}
					rejection := fsm.Result{Replayed: c.replayed, Refused: &tree.Error{Code: tree.CodeCapacityExceeded}}.Encode()
					header := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(rejection))) //nolint:gosec // small
					return append(header, rejection...), nil
				}}.start(t)
				claim := tree.Claim{Consumers: []tree.ConsumerClaim{{
					Consumer: tree.UUID{1}, Allocations: []tree.AllocationOf{{Provider: tree.ByUUID(tree.UUID{2}), Class: "VCPU", Amount: 1}},
				}}}
				ctx := propose.WithOrigin(t.Context(), propose.Origin{User: "ann", Project: "lab", Action: c.action})
				result, err := follower.Propose(ctx, fsm.Command{RequestID: tree.UUID(uuid.Must(uuid.NewV7())), Txn: tree.Txn{Ops: []tree.Op{claim}}})
				e, _ := errors.AsType[*errs.Error](err)
				switch {
				case calls != c.unanswered+1:
					t.Errorf("got %d calls and the error %v, want %d calls", calls, err, c.unanswered+1)
				case !c.wantUnknown && result.Refused == nil:
					t.Errorf("got %+v, %v; want a rejection", result, err)
				case c.wantUnknown && (e == nil || e.Code != errs.OutcomeUnknown):
					t.Errorf("got %+v, %v; want an unknown outcome", result, err)
				}
			})
		})
	}
}
