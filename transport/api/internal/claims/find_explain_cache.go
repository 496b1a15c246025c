package claims

import (
	"sync/atomic"
	"weak"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/api/internal/search"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/unmet"
	"github.com/treenode/treenode/transport/wire"
)

// explanationCache keeps the last explanation of a refused claim, because the clients of a full pool all
// need the same one. The zero value is ready for concurrent use.
type explanationCache struct {
	last atomic.Pointer[cachedExplanation]
}

type cachedExplanation struct {
	state       weak.Pointer[tree.State] // so that it does not keep an old state in memory
	request     candidates.Request
	withHolders bool
	explanation wire.Explanation
}

// explain says why a claim has no room in s. The caller may set the result's fields, but must not modify its lists.
func (cache *explanationCache) explain(c *rest.Call, s *tree.State, noRoom *candidates.NoRoom) (*wire.Explanation, error) {
	entry := &cachedExplanation{state: weak.Make(noRoom.State), request: noRoom.Request, withHolders: c.Allows(policy.ReadConsumers)}
	entry.request.Stop = nil
	if last := cache.last.Load(); last != nil && last.state == entry.state && last.withHolders == entry.withHolders && last.request.Equal(entry.request) {
		return new(last.explanation), nil
	}
	explanation, err := unmet.Explain(noRoom.State, &noRoom.Request, search.ExplanationDetails(c, s))
	if err == nil && !explanation.Cut { // it may have been cut because this caller has left
		entry.explanation = *explanation
		cache.last.Store(entry)
	}
	return explanation, err
}
