package wire

import "encoding/json"

// TogetherMax is the maximum number of calls in a batch.
const TogetherMax = 256

// Together is a batch of independent requests, typically made concurrently by the goroutines of one
// client. Each is handled as if it had been sent on its own, and none waits for another.
type Together struct {
	Calls []TogetherCall `json:"calls"`
}

// TogetherCall is one request in a batch: a mutation, or a read of one object.
type TogetherCall struct {
	Method string `json:"method"`
	// Path includes the query string.
	Path string          `json:"path"`
	Body json.RawMessage `json:"body,omitempty"`
	// RequestID, Timeout and Names replace the headers Treenode-Request-Id, Treenode-Timeout (0 for
	// none) and Treenode-Names of an unbatched request.
	RequestID string `json:"request_id,omitempty"`
	Timeout   uint64 `json:"timeout,omitempty"`
	Names     string `json:"names,omitempty"`
}

// TogetherAnswers is the response to a batch, with one element per call, in request order.
type TogetherAnswers struct {
	Answers []TogetherAnswer `json:"answers"`
}

// TogetherAnswer is the response to one call in a batch.
type TogetherAnswer struct {
	Status int `json:"status"`
	// RetryAfter is the value of the Retry-After header, or 0 if there is none.
	RetryAfter uint64          `json:"retry_after,omitempty"`
	Body       json.RawMessage `json:"body"`
}
