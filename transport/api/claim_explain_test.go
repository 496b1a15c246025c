package api

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// rejectingQueueNode rejects a waiting claim for a reason that its state does not show.
type rejectingQueueNode struct {
	*storetest.Node
	rejection *tree.Error
}

func (n rejectingQueueNode) ChooseOrWait(context.Context, cluster.SchedulingRequest, cluster.WaitOptions) (fsm.Result, *cluster.Waiting, error) {
	return fsm.Result{Refused: n.rejection}, nil, nil
}

func TestRejectionForADurationKeepsItsReason(t *testing.T) {
	l := newStoredLab(t)
	rejection := &tree.Error{Code: tree.CodeLimitExceeded, Limit: &tree.BeyondLimit{User: "ann", Class: tree.DurationClass, Limit: 60}}
	l.reconfigure(rejectingQueueNode{l.node, rejection}, Config{})
	const tooLarge = `{"find": {"question": {"groups": [{"resources": {"VCPU": 100000}}]}, "for_seconds": 600, "wait_seconds": 60}}`
	if got, want := l.want(409, "ann", "POST /v1/claims", tooLarge), "limit_exceeded"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The queue has refused the claim because of a choice that is not committed yet.
func TestRefusalWithoutAWaitIsFinal(t *testing.T) {
	l := newStoredLab(t)
	l.reconfigure(rejectingQueueNode{l.node, &tree.Error{Code: tree.CodeCapacityExceeded}}, Config{})
	const fits = `{"find": {"question": {"groups": [{"resources": {"VCPU": 1}}]}, "lease_seconds": 30, "ticket": "new"}}`
	got := l.want(409, "ann", "POST /v1/claims", fits)
	for _, want := range []string{"nothing_fits", "there was no room when the claim was decided"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestDryRunBeyondALimitSaysIfNothingFits(t *testing.T) {
	l := newStoredLab(t)
	l.apply(tree.SetUserLimit{User: "ann", Class: "VCPU", Amount: 1})
	for amount, want := range map[int]bool{2: false, 100000: true} {
		body := fmt.Sprintf(`{"find": {"question": {"groups": [{"resources": {"VCPU": %d}}]}, "lease_seconds": 30}}`, amount)
		got := l.want(409, "ann", "POST /v1/claims?dry_run=true", body)
		if !strings.Contains(got, "limit_exceeded") || strings.Contains(got, `"explanation"`) != want {
			t.Errorf("%d CPUs: got %s, want limit_exceeded with an explanation: %v", amount, got, want)
		}
	}
}

// laggingLeaderNode rejects the first attempt of a waiting claim, as a leader does that has not yet applied a provider's creation.
type laggingLeaderNode struct {
	*storetest.Node
	first *sync.Once
}

func (n laggingLeaderNode) ChooseOrWait(context.Context, cluster.SchedulingRequest, cluster.WaitOptions) (result fsm.Result, waiting *cluster.Waiting, _ error) {
	waiting = &cluster.Waiting{Ticket: "ticket", Cause: "room"}
	n.first.Do(func() {
		result.Refused = &tree.Error{Code: tree.CodeInvalid, Op: -1}
		waiting = nil
	})
	return result, waiting, nil
}

func TestOutdatedRejectionDoesNotEndWait(t *testing.T) {
	l := newStoredLab(t)
	l.reconfigure(laggingLeaderNode{l.node, new(sync.Once)}, Config{})
	const noRoom = `{"find": {"question": {"groups": [{"resources": {"VCPU": 100000}}]}, "for_seconds": 600, "wait_seconds": 60}}`
	if got, want := l.want(200, "ann", "POST /v1/claims", noRoom), `"waiting"`; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The queue lets a claim wait for its limit, so that is not why it has rejected this one.
func TestRejectionForLackOfRoomKeepsItsReason(t *testing.T) {
	l := newStoredLab(t)
	l.apply(tree.SetUserLimit{User: "ann", Class: "VCPU", Amount: 1})
	l.reconfigure(rejectingQueueNode{l.node, &tree.Error{Code: tree.CodeCapacityExceeded}}, Config{})
	for _, test := range []struct {
		resources     string
		count, status int
		want          string
	}{
		{`"VCPU": 100000`, 1, 409, `"nothing_fits","message":"there is no room for the claim","field":"find","explanation"`},
		{`"VCPU": 8`, 50, 409, " of 50"},
		{`"VCPU": 2, "CUSTOM_TYPO": 1`, 1, 404, "CUSTOM_TYPO"},
	} {
		body := fmt.Sprintf(`{"find": {"question": {"groups": [{"resources": {%s}}]}, "count": %d, "for_seconds": 600, "wait_seconds": 60}}`, test.resources, test.count)
		if got := l.want(test.status, "ann", "POST /v1/claims", body); !strings.Contains(got, test.want) {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
