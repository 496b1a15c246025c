package server

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/monitoring"
	"github.com/treenode/treenode/transport/ui"
	"github.com/treenode/treenode/transport/wire"
)

// startupHandler serves requests while the node loads its data, which can take
// minutes. Until then it reports that the node is live but not ready. Afterwards it
// delegates to the APIs.
type startupHandler struct{ apis atomic.Pointer[handlers] }

var errStarting = &cluster.Error{Code: cluster.CodeNotReady, Message: "the node is starting: it is reading its snapshot and its log"}

// ServeHTTP implements http.Handler.
func (o *startupHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h := o.apis.Load(); h != nil {
		h.ServeHTTP(w, r)
		return
	}
	switch normalizePath(r).URL.Path {
	case "/healthz":
		monitoring.Live().ServeHTTP(w, r)
	case "/readyz":
		monitoring.Ready(func(context.Context) error { return errStarting }, nil).ServeHTTP(w, r)
	default:
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(wire.StatusOf(wire.CodeNotReady))
		// An error here means that the client disconnected.
		_ = json.NewEncoder(w).Encode(wire.ErrorBody{Error: &wire.Error{
			Kind: wire.NotApplied, Code: wire.CodeNotReady, Message: "the node is starting", RequestID: r.Header.Get(wire.HeaderRequestID),
		}})
	}
}

// allowsFastPath reports whether package plain may serve r, that is, whether r's
// handler needs no feature that only net/http has. Only the Placement API rejects an
// invalid Content-Length itself.
func (o *startupHandler) allowsFastPath(r *http.Request) bool {
	path := normalizePath(r).URL.Path
	return o.apis.Load() != nil && ((api.Plain(path) && r.ContentLength >= 0) || !api.Serves(path)) && !strings.HasPrefix(path, ui.Path)
}
