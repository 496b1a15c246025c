package propose_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/propose"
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
				return leader.AnswerChoose(ctx, body)
			}}.start(t)
			result, err := follower.Choose(t.Context(), propose.Question{RequestID: tree.UUID(uuid.Must(uuid.NewV7())), Choice: candidates.Choice{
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
