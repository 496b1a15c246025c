package checkpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/replica"
)

// digestHold is how long a question for a digest is held before it is answered
// as pending.
const digestHold = 5 * time.Second

// digestQuestion is the body of peer.VerbDigest.
type digestQuestion struct {
	Server string `json:"server"` // the one that is meant
	Marked uint64 `json:"marked"`
	// Halt, if not empty, has the voters' digests, which agree on nothing: the
	// server is to halt if its own is known and one of them is another.
	Halt map[string]Digest `json:"halt,omitempty"`
}

type digestAnswer struct {
	Pending bool   `json:"pending,omitempty"`
	Digest  Digest `json:"digest,omitzero"`
}

var errNoMark = errors.New("this node has no digest of that index")

// Answer answers peer.VerbDigest.
func (k *Checker) Answer(ctx context.Context, body []byte) ([]byte, error) {
	var q digestQuestion
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, &peer.Error{Code: peer.CodeBadRequest, Message: err.Error()}
	}
	if q.Server != k.Self {
		return nil, &peer.Error{Code: peer.CodeRefused, Message: fmt.Sprintf("this is server %s, not %s", k.Self, q.Server)}
	}
	if len(q.Halt) > 0 {
		return k.haltWith(q)
	}
	ctx, cancel := context.WithTimeout(ctx, digestHold)
	defer cancel()
	digest, err := k.ownDigest(ctx, q.Marked)
	switch {
	case errors.Is(err, errNoMark):
		return nil, &peer.Error{Code: peer.CodeRefused, Message: err.Error()}
	case errors.Is(err, replica.ErrStopped):
		return nil, &peer.Error{Code: peer.CodeNotReady, Message: err.Error()}
	case err != nil:
		return json.Marshal(digestAnswer{Pending: true})
	}
	return json.Marshal(digestAnswer{Digest: digest})
}

// haltWith ends this node as one of several that differ without a majority.
func (k *Checker) haltWith(q digestQuestion) ([]byte, error) {
	m := k.marks.at(q.Marked)
	own, known := k.marks.digestOf(m)
	if !known {
		return nil, &peer.Error{Code: peer.CodeRefused, Message: errNoMark.Error()}
	}
	votes := map[string]Digest{k.Self: own}
	for server, digest := range q.Halt {
		if server != k.Self {
			votes[server] = digest
		}
	}
	if !differ(votes) {
		return nil, &peer.Error{Code: peer.CodeRefused, Message: "no digest is another than this node's"}
	}
	d := &Divergence{Index: q.Marked, Own: own, Voters: votes}
	leave := k.Diverge(d)
	go leave() // which waits for the calls that are being answered, so for this one
	return json.Marshal(digestAnswer{Digest: own})
}

// ownDigest waits until the mark is applied here and its digest known.
func (k *Checker) ownDigest(ctx context.Context, marked uint64) (Digest, error) {
	if err := k.Wait(ctx, marked); err != nil {
		return Digest{}, err
	}
	m := k.marks.at(marked)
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
