package scheduler

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	gpufacts "github.com/treenode/treenode/internal/gpu"
)

func TestClaimsWaitForFirstReading(t *testing.T) {
	f := newFarm(t, 1, 2)
	cards := []tree.Ref{tree.ByName("m1-gpu0"), tree.ByName("m1-gpu1")}
	for _, card := range cards {
		f.apply(tree.CordonProvider{Provider: card, Reason: tree.AgentReason + gpufacts.Unread.Reason()})
	}
	f.join("one", 1, oneModel("a100"))
	f.join("two consumers", 1, oneModel("a100"), count(2))
	f.join("three", 3, oneModel("a100"))
	f.want("before the reading", f.serve(), "-three")
}

func TestUnreadGPUMayBeLikeItsNeighbour(t *testing.T) {
	f := newFarm(t, 1, 2)
	described := []string{"CUSTOM_GPU_MODEL_A100"}
	f.apply(tree.CreateTrait{Trait: described[0]}, tree.ChangeTraits{Provider: tree.ByName("m1-gpu0"), Traits: described})
	f.apply(tree.CordonProvider{Provider: tree.ByName("m1-gpu1"), Reason: tree.AgentReason + gpufacts.Unread.Reason()})
	f.join("two", 2, oneModel(""))
	f.want("before the reading", f.serve(), "")
}
