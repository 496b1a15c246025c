package server

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/google/uuid"

	"github.com/treenode/treenode/transport/wire"
)

// writeRefusal responds to a request that reaches neither API, in the format of the native API, or else of Placement.
// It sends no cluster ID: with one, Go clients would at once send each call of a batch separately.
func writeRefusal(w http.ResponseWriter, r *http.Request, native bool, code wire.Code, message string) {
	header, status := w.Header(), wire.StatusOf(code)
	header.Set("Content-Type", "application/json")
	if !native {
		id := "req-" + uuid.NewString()
		header.Set("X-Openstack-Request-Id", id)
		w.WriteHeader(status)
		detail, _ := json.Marshal(message) // every string can be encoded
		const format = `{"errors": [{"status": %d, "title": %q, "detail": %s, "code": "placement.undefined_code", "request_id": %q}]}`
		_, _ = fmt.Fprintf(w, format, status, http.StatusText(status), detail, id) // an error means that the client disconnected
		return
	}
	refusal := &wire.Error{Kind: wire.KindOf(code), Code: code, Message: message}
	if id, err := uuid.Parse(r.Header.Get(wire.HeaderRequestID)); err == nil {
		refusal.RequestID = id.String()
		header.Set(wire.HeaderRequestID, refusal.RequestID)
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(wire.ErrorBody{Error: refusal}) // likewise
}
