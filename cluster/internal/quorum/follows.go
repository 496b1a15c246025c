package quorum

import (
	"context"

	"github.com/hashicorp/raft"
)

// Follows reports whether s responds that its term is no later than term. The response does not wait for
// the server's disk. The query is not shared with reads, which would otherwise wait for it.
func (q *Quorum) Follows(term uint64, s raft.Server) bool {
	ctx, cancel := context.WithTimeout(context.Background(), roundTimeout)
	defer cancel()
	theirs, err := q.fetchTerm(ctx, s)
	return err == nil && theirs <= term
}
