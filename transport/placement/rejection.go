package placement

import (
	"net/http"

	"github.com/treenode/treenode/fsm/tree"
)

// rejectionError maps a rejection by the state machine to this API's error. Routes
// handle first the codes for which clients expect specific wording, and pass all
// others here rather than guess their meaning.
func rejectionError(e *tree.Error) *apiError {
	switch e.Code {
	case tree.CodeInvalid, tree.CodeLoop, tree.CodeOrphan, tree.CodeClassNotFound, tree.CodeTraitNotFound:
		return badRequest("%s", e.Message)
	case tree.CodeProviderNotFound:
		return notFound("%s", e.Message).withCode(codeProviderNotFound)
	case tree.CodeInventoryNotFound, tree.CodeConsumerNotFound:
		return notFound("%s", e.Message)
	case tree.CodeProviderExists, tree.CodeDuplicateName:
		return conflict("%s", e.Message).withCode(codeDuplicateName)
	case tree.CodeProviderHasChild:
		return conflict("%s", e.Message).withCode(codeCannotDeleteParent)
	case tree.CodeProviderInUse:
		return conflict("%s", e.Message).withCode(codeProviderInUse)
	case tree.CodeInventoryInUse:
		return conflict("update conflict: %s", e.Message).withCode(codeInventoryInUse)
	case tree.CodeClassExists, tree.CodeClassInUse, tree.CodeTraitInUse, tree.CodeInventoryExists,
		tree.CodeCapacityExceeded, tree.CodeAmountInvalid, tree.CodeManagedByNova, tree.CodeClaimWithoutEnd, tree.CodeLimitExceeded,
		tree.CodeForbidden, tree.CodeUserNotFound, tree.CodeUserExists, tree.CodeLastAdministrator, tree.CodeCanceled, tree.CodeTooManyJobs,
		tree.CodePoolsClosed:
		return conflict("%s", e.Message)
	case tree.CodeConflict:
		return concurrentUpdate(e.Message)
	case tree.CodeRequestIDReused, tree.CodeRequestIDExpired, tree.CodeRequestIDInFuture:
		// This node generated the ID, not the client, so a retry may succeed.
		f := newAPIError(http.StatusServiceUnavailable, "Nothing was changed. The cluster rejected the request id that this node generated: %s", e.Message)
		f.retryAfter = clusterRetryAfter
		return f
	case tree.CodeTokenRevoked:
		return newAPIError(http.StatusUnauthorized, "%s", e.Message)
	case tree.CodeGivenUp, tree.CodeAccountChanged:
		// This node will join the other cluster, or authorize a retry with the new account.
		f := newAPIError(http.StatusServiceUnavailable, "Nothing was changed: %s", e.Message)
		f.retryAfter = clusterRetryAfter
		return f
	case tree.CodeFault:
	}
	return newAPIError(http.StatusInternalServerError, "%v", e)
}
