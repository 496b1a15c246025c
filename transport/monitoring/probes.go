package monitoring

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/transport/wire"
)

// Live returns the handler of the liveness probe, which always responds with 200.
func Live() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		respond(w, http.StatusOK, wire.Ready{Status: "ok"})
	})
}

// readyTimeout limits the readiness check. Probes time out after one second by
// default.
const readyTimeout = 800 * time.Millisecond

// Ready returns the handler of the readiness probe. It responds with 200 if check
// returns nil, and otherwise with 503 and the error; within a second, if check
// honors its context. If note is not nil, a 200 response includes its results.
func Ready(check func(context.Context) error, note func() (warning, code string)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), readyTimeout)
		defer cancel()
		if err := check(ctx); err != nil {
			unavailable := wire.Ready{Status: "unavailable", Reason: err.Error(), TroubleCode: string(fault.Marked(err))}
			if cause, ok := errors.AsType[*cluster.Error](err); ok {
				unavailable.Code = wire.Code(cause.Code)
			}
			respond(w, http.StatusServiceUnavailable, unavailable)
			return
		}
		ready := wire.Ready{Status: "ok"}
		if note != nil {
			ready.Reason, ready.TroubleCode = note()
		}
		respond(w, http.StatusOK, ready)
	})
}

func respond(w http.ResponseWriter, status int, body wire.Ready) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	// An error here means that the client has disconnected.
	_ = json.NewEncoder(w).Encode(body)
}
