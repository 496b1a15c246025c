package checkpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/peer"
)

// digestPollTimeout is how long a digest request waits before it gets a Pending
// response.
const digestPollTimeout = 5 * time.Second

// digestRequest is the body of peer.VerbDigest.
type digestRequest struct {
	Server string `json:"server"` // Raft ID of the intended recipient
	Marked uint64 `json:"marked"`
	// Halt, if not empty, holds the voters' digests, of which none has a majority.
	// The recipient must halt if it knows its own digest and any of these differs
	// from it.
	Halt map[string]Digest `json:"halt,omitempty"`
}

type digestResponse struct {
	Pending bool   `json:"pending,omitempty"`
	Digest  Digest `json:"digest,omitzero"`
}

var errNoMark = errors.New("this node has no state digest for that index")

// HandleDigest handles peer.VerbDigest.
func (k *Checker) HandleDigest(ctx context.Context, body []byte) ([]byte, error) {
	var req digestRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	if req.Server != k.Self {
		return nil, &peer.Error{Code: peer.CodeRefused, Message: fmt.Sprintf("the request reached the wrong server: %s responds at the address of %s; check the members' peer addresses", k.Self, req.Server)}
	}
	if len(req.Halt) > 0 {
		return k.handleHalt(req)
	}
	ctx, cancel := context.WithTimeout(ctx, digestPollTimeout)
	defer cancel()
	digest, err := k.ownDigest(ctx, req.Marked)
	switch {
	case errors.Is(err, errNoMark):
		return nil, &peer.Error{Code: peer.CodeRefused, Message: err.Error()}
	case errors.Is(err, replica.ErrStopped):
		return nil, &peer.Error{Code: peer.CodeNotReady, Message: err.Error()}
	case err != nil:
		return json.Marshal(digestResponse{Pending: true})
	}
	return json.Marshal(digestResponse{Digest: digest})
}

// handleHalt stops this node, because the voters' digests differ and none has a
// majority.
func (k *Checker) handleHalt(req digestRequest) ([]byte, error) {
	m := k.marks.at(req.Marked)
	own, known := k.marks.digestOf(m)
	if !known {
		return nil, &peer.Error{Code: peer.CodeRefused, Message: errNoMark.Error()}
	}
	votes := map[string]Digest{k.Self: own}
	for server, digest := range req.Halt {
		if server != k.Self {
			votes[server] = digest
		}
	}
	if !differ(votes) {
		return nil, &peer.Error{Code: peer.CodeRefused, Message: "refusing to halt: all reported state digests match this node's"}
	}
	d := &Divergence{Index: req.Marked, Own: own, Voters: votes}
	stop := k.Diverge(d)
	go stop() // stop waits for calls in progress, including this one
	return json.Marshal(digestResponse{Digest: own})
}

// ownDigest waits until the mark is applied locally and its digest is computed.
func (k *Checker) ownDigest(ctx context.Context, markIndex uint64) (Digest, error) {
	if err := k.Wait(ctx, markIndex); err != nil {
		return Digest{}, err
	}
	m := k.marks.at(markIndex)
	if m == nil {
		return Digest{}, errNoMark
	}
	select {
	case <-m.done:
	case <-ctx.Done():
		return Digest{}, ctx.Err()
	case <-k.Stopped():
		return Digest{}, replica.ErrStopped
	}
	digest, known := k.marks.digestOf(m)
	if !known {
		return Digest{}, errNoMark
	}
	return digest, nil
}

// digestOf returns a mark's digest if it is known. The mark may be nil.
func (c *marks) digestOf(m *mark) (Digest, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m == nil || m.view != nil || m.skipped {
		return Digest{}, false
	}
	return m.digest, true
}
