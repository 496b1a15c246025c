package api

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strconv"

	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/underway"
	"github.com/treenode/treenode/transport/wire"
)

// response is the result of a handler that succeeded.
type response struct {
	location string // URL path of the created object
	body     any
	encoded  []byte // replaces body if it is JSON already
	// resume, if set, replaces all other fields. It continues a call of a batch whose command is queued.
	resume func() (response, error)
	// stream writes a body that is too large to build in memory first. The media type defaults to JSON.
	stream func(io.Writer) error
	// direct writes the body straight to the response writer, without buffering.
	direct      func() error
	mediaType   string
	memoryBytes int // memory to reserve while the body is written
}

// responseWriter wraps an http.ResponseWriter with the status sent and facts about the request.
type responseWriter struct {
	http.ResponseWriter
	status  int
	isHead  bool
	byProxy bool // the request came through a proxy
	// clientGone is closed when the client disconnects. The request timeout does not close it.
	clientGone <-chan struct{}
	// reserve reserves memory for a large response. Nil means no limit.
	reserve   func(bytes int) (release func(), ok bool)
	requestID string // set for mutations, once it is known
	identity  auth.Identity
	batched   bool       // the request is a call in a batch
	task      *batchTask // of that call
	// authenticated is false for the paths that need no credentials.
	authenticated bool
}

// started reports whether the status has been written.
func (r *responseWriter) started() bool { return r.status != 0 }

// WriteHeader implements http.ResponseWriter.
func (r *responseWriter) WriteHeader(status int) {
	if r.status == 0 && status >= 200 {
		r.status = status
	}
	r.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (r *responseWriter) Write(b []byte) (int, error) {
	if r.status == 0 {
		r.status = http.StatusOK
	}
	return r.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (r *responseWriter) Unwrap() http.ResponseWriter { return r.ResponseWriter }

func (r *responseWriter) send(status int, a response) error {
	if a.location != "" {
		r.Header().Set("Location", a.location)
	}
	if a.encoded != nil {
		return r.sendEncoded(status, a.encoded)
	}
	if a.stream == nil && a.direct == nil {
		return r.sendJSON(status, a.body)
	}
	release, err := r.reserveMemory(a.memoryBytes)
	if err != nil {
		return err
	}
	defer release()
	r.setJSONHeaders()
	if a.mediaType != "" {
		r.Header().Set("Content-Type", a.mediaType)
	}
	r.WriteHeader(status)
	if r.isHead {
		return nil
	}
	if a.direct != nil {
		return a.direct()
	}
	buffered := bufio.NewWriterSize(r, 64<<10)
	if err := a.stream(buffered); err != nil {
		return err
	}
	return buffered.Flush()
}

// retryAfterSeconds is the Retry-After value for transient failures. An election takes about a second.
const retryAfterSeconds = "1"

func (r *responseWriter) sendError(e *wire.Error) error {
	status := wire.StatusOf(e.Code)
	if status == http.StatusServiceUnavailable && r.Header().Get("Retry-After") == "" {
		r.Header().Set("Retry-After", retryAfterSeconds)
	}
	return r.sendJSON(status, wire.ErrorBody{Error: e})
}

// reserveMemory reserves memory for a large response until release is called.
func (r *responseWriter) reserveMemory(bytes int) (release func(), err error) {
	if r.reserve == nil {
		return func() {}, nil
	}
	release, ok := r.reserve(bytes)
	if !ok {
		return nil, reject(wire.CodeBusy, "", "large responses are using all the memory that the node allows them; try again")
	}
	return release, nil
}

// sendJSON encodes the body before it writes the status, so that an encoding failure can still be sent
// as an error response.
func (r *responseWriter) sendJSON(status int, body any) error {
	var b bytes.Buffer
	if err := newEncoder(&b).Encode(body); err != nil {
		return err
	}
	return r.sendEncoded(status, b.Bytes())
}

// sendEncoded writes a body that is already JSON.
func (r *responseWriter) sendEncoded(status int, text []byte) error {
	if status < http.StatusMultipleChoices { // errors are sent regardless of the memory limit
		release, err := r.reserveMemory(len(text))
		if err != nil {
			return err
		}
		defer release()
	}
	r.setJSONHeaders()
	r.setHeader("Content-Length", strconv.Itoa(len(text)))
	r.WriteHeader(status)
	_, err := r.Write(text)
	return err
}

// setHeader sets a response header. It does nothing for batched calls, which have no headers.
func (r *responseWriter) setHeader(name, value string) {
	if !r.batched {
		r.Header().Set(name, value)
	}
}

func (r *responseWriter) setJSONHeaders() {
	r.setHeader("Content-Type", "application/json")
	// A cached response would not be linearizable.
	r.setHeader("Cache-Control", "no-store")
	r.setHeader("X-Content-Type-Options", "nosniff")
}

func newEncoder(w io.Writer) *json.Encoder {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e
}

const (
	// maxShortList is the longest list that is sent without reserving memory.
	maxShortList = 100
	// elementBytes is the memory that a provider or consumer holds until it is written.
	elementBytes = 32
)

// listResponse streams the state, the elements under the key name, and the next page's cursor, if any.
// The JSON is equivalent to that of the corresponding wire struct.
func listResponse[E, W any](state wire.State, name string, elements []E, show func(E) W, next string) response {
	memoryBytes := 0
	if len(elements) > maxShortList {
		memoryBytes = 2*underway.Uncounted + cap(elements)*elementBytes
	}
	return response{memoryBytes: memoryBytes, stream: func(w io.Writer) error {
		head, err := json.Marshal(state)
		if err != nil {
			return err
		}
		prefix := append(head[:len(head)-1], `,"`+name+`":[`...)
		if _, err := w.Write(prefix); err != nil {
			return err
		}
		encode := newEncoder(w)
		for i, e := range elements {
			if i > 0 {
				if _, err := io.WriteString(w, ","); err != nil {
					return err
				}
			}
			if err := encode.Encode(show(e)); err != nil {
				return err
			}
		}
		suffix := "]}\n"
		if next != "" {
			cursor, err := json.Marshal(next)
			if err != nil {
				return err
			}
			suffix = `],"next":` + string(cursor) + "}\n"
		}
		_, err = io.WriteString(w, suffix)
		return err
	}}
}
