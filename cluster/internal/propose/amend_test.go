package propose

import (
	"context"
	"reflect"
	"testing"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

func TestAmendmentRoundTrip(t *testing.T) {
	ids := []idset.ID{{Hi: 1 << 63, Lo: 1<<64 - 1}}
	q := SchedulingRequest{RequestID: tree.UUID{0: 1, 6: 0x70, 8: 0x80}, Choice: candidates.Choice{
		Request:       candidates.Request{Groups: []candidates.Group{{IDs: map[string][]idset.ID{"CUSTOM_IP": ids}}}},
		Consumers:     []tree.ConsumerClaim{{Consumer: tree.UUID{2}}},
		Preconditions: []tree.Precondition{{Kind: tree.ConsumerGeneration, Consumer: tree.UUID{2}, Value: 7}},
		Amend:         &candidates.Amendment{Drop: []candidates.Part{{IDs: ids}}, Move: &candidates.Move{}},
	}}
	body, err := q.marshal(nil)
	if err != nil {
		t.Fatal(err)
	}
	got, _, _, err := unmarshalQuestion(body)
	if err != nil {
		t.Fatal(err)
	}
	got.Choice.Consumers[0].Allocations = nil // empty and nil are equivalent
	if !reflect.DeepEqual(*got, q) {
		t.Errorf("got  %+v\nwant %+v", *got, q)
	}
}

// The Proposer has no replica, so a search would panic.
func TestSearchBesideQueueWaitsForASlot(t *testing.T) {
	pr := &Proposer{searchesBesideQueue: make(chan struct{}, 1)}
	pr.searchesBesideQueue <- struct{}{}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := pr.searchBesideQueue(ended, &SchedulingRequest{}, false); errs.CodeIn(err) != errs.Deadline {
		t.Errorf("got %v, want the code %s", err, errs.Deadline)
	}
}
