package placement

import (
	"net/http"

	"github.com/treenode/treenode/fsm/tree"
)

// refusal is what a refusal of the state machine is to a client of this API. Routes
// that have words of their own for some, which clients compare, say those first; no
// route guesses what the others mean.
func refusal(e *tree.Error) *failure {
	switch e.Code {
	case tree.CodeInvalid, tree.CodeLoop, tree.CodeOrphan, tree.CodeClassNotFound, tree.CodeTraitNotFound:
		return badRequest("%s", e.Message)
	case tree.CodeProviderNotFound:
		return notFound("%s", e.Message).as(codeProviderNotFound)
	case tree.CodeInventoryNotFound, tree.CodeConsumerNotFound:
		return notFound("%s", e.Message)
	case tree.CodeProviderExists, tree.CodeDuplicateName:
		return conflict("%s", e.Message).as(codeDuplicateName)
	case tree.CodeProviderHasChild:
		return conflict("%s", e.Message).as(codeCannotDeleteParent)
	case tree.CodeProviderInUse:
		return conflict("%s", e.Message).as(codeProviderInUse)
	case tree.CodeInventoryInUse:
		return conflict("update conflict: %s", e.Message).as(codeInventoryInUse)
	case tree.CodeClassExists, tree.CodeClassInUse, tree.CodeTraitInUse, tree.CodeInventoryExists,
		tree.CodeCapacityExceeded, tree.CodeAmountInvalid, tree.CodeManagedByNova, tree.CodeClaimWithoutEnd, tree.CodeLimitExceeded,
		tree.CodeForbidden:
		return conflict("%s", e.Message)
	case tree.CodeConflict:
		return concurrent(e.Message)
	case tree.CodeRequestIDReused, tree.CodeRequestIDExpired, tree.CodeRequestIDInFuture:
		// The id is this node's, not the client's: the next one may be good.
		f := fail(http.StatusServiceUnavailable, "Nothing was changed. The cluster refused the id that this node gave the request: %s", e.Message)
		f.retryAfter = clusterRetryAfter
		return f
	case tree.CodeGivenUp:
		// This node joins the other cluster, and serves it then.
		f := fail(http.StatusServiceUnavailable, "Nothing was changed: %s", e.Message)
		f.retryAfter = clusterRetryAfter
		return f
	case tree.CodeFault:
	}
	return fail(http.StatusInternalServerError, "%v", e)
}
