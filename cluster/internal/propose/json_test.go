package propose

import (
	"testing"

	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/jsontest"
)

func TestPeerJSON(t *testing.T) {
	jsontest.Golden(t, "testdata/json.golden", map[string]any{
		"askedQuestion": chooseMessage{}, "turn": waitParams{}, "Waiting": waitqueue.Waiting{}, "BeyondLimit": tree.BeyondLimit{},
		"Request": candidates.Request{}, "Group": candidates.Group{}, "Resource": candidates.Resource{}, "GPUs": candidates.GPUs{},
		"Amendment": candidates.Amendment{}, "Part": candidates.Part{}, "Move": candidates.Move{},
	})
}
