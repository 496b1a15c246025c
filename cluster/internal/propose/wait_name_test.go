package propose

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

func TestNameOfAnotherPersonEndsNoWait(t *testing.T) {
	view := fsm.New(nil).View()
	inventory := tree.Inventory{Total: 2, MinUnit: 1, MaxUnit: 2, StepSize: 1, Ratio: tree.One}
	ann := tree.ConsumerClaim{Consumer: tree.UUID{2}, Project: "p", User: "ann", Allocations: []tree.AllocationOf{{Provider: tree.ByName("gpu"), Class: "PGPU", Amount: 1}}}
	state, _, err := view.Tree.WithRules(tree.RulesNewest).Apply(1, tree.Txn{Ops: []tree.Op{
		tree.CreateProvider{UUID: tree.UUID{1}, Name: "gpu"},
		tree.SetInventories{Provider: tree.ByName("gpu"), Inventories: []tree.InventoryOf{{Class: "PGPU", Inventory: inventory}}},
		tree.Claim{Consumers: []tree.ConsumerClaim{ann}},
		tree.SetName{Of: tree.OfConsumer, UUID: ann.Consumer, Name: "train"},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		user           string
		waited, starts bool
	}{{"bob", true, true}, {"bob", false, false}, {"ann", true, false}} {
		question := &SchedulingRequest{RequestID: tree.UUID{6: 0x70, 8: 0x80}, Choice: candidates.Choice{
			Request:   candidates.Request{Groups: []candidates.Group{{Resources: []candidates.Resource{{Class: "PGPU", Amount: 1}}}}},
			Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{3}, Project: "p", User: c.user}}, Names: []string{"train"},
		}}
		in := waitqueue.Input{View: view, State: state, At: 1, Chooser: new(candidates.Chooser), Waited: c.waited}
		decision, err := new(Proposer).decide(&chooseRequest{question: question}, in)
		if starts := decision.Result == nil; err != nil || starts != c.starts {
			t.Errorf("%+v: got the result %+v, %v", c, decision.Result, err)
		}
	}

	job, _ := tree.ParseUUID(jobid.Consumer("0123abcd", "seed"))
	for consumer, want := range map[tree.UUID]string{job: "train#0123abcd", {3}: ""} {
		names := otherNames(state, &candidates.Choice{Consumers: []tree.ConsumerClaim{{Consumer: consumer}}, Names: []string{"train"}})
		if got := strings.Join(names, " "); got != want {
			t.Errorf("consumer %s: got the name %q, want %q", consumer, got, want)
		}
	}
}
