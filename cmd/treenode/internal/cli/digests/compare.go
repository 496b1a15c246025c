package digests

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxDigestRounds limits the retries when members respond at different indexes, which happens
	// during writes.
	maxDigestRounds = 10
	// digestTimeout limits the request to one member.
	digestTimeout = 10 * time.Second
)

// Member is one member's state digest, or the error from fetching it.
type Member struct {
	ID     string `json:"id"`
	API    string `json:"api,omitempty"`
	Index  uint64 `json:"index,omitempty"`
	Digest string `json:"digest,omitempty"`
	Error  string `json:"error,omitempty"`
}

// Compare polls the members until all that respond are at the same index, or two digests
// conflict. It returns nil if all members have the same state.
func Compare(ctx context.Context, c *client.Client, index uint64, members []Member) error {
	seen := map[uint64]string{} // digest by index
	for range maxDigestRounds {
		var wait sync.WaitGroup
		for i := range members {
			if m := &members[i]; m.API != "" {
				wait.Go(func() { fetch(ctx, c, index, m) })
			}
		}
		wait.Wait()
		var unreachable []string
		same := true
		first := uint64(0)
		for _, m := range members {
			if m.Error != "" {
				unreachable = append(unreachable, m.ID)
				continue
			}
			if other, known := seen[m.Index]; known && other != m.Digest {
				return &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: fmt.Errorf("the members' states differ at index %d (see docs/operating/disks.md, \"A node that halted\")", m.Index)}
			}
			seen[m.Index] = m.Digest
			if first == 0 {
				first = m.Index
			}
			same = same && m.Index == first
			index = max(index, m.Index)
		}
		// If one member has used up the time, another round would blame all of them.
		if len(unreachable) > 0 && (same || ctx.Err() != nil) {
			text := fmt.Sprintf("%d of %d members did not respond (%s)", len(unreachable), len(members), strings.Join(unreachable, ", "))
			if same && len(members)-len(unreachable) > 1 {
				text += "; the others have the same state"
			}
			return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: errors.New(text)}
		}
		if same {
			return nil
		}
	}
	return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: errors.New("the members could not be compared, because writes kept them at different " +
		"indexes; try again")}
}

func fetch(ctx context.Context, c *client.Client, index uint64, m *Member) {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	ctx = client.WithMinIndex(client.WithConsistency(client.WithEndpoint(ctx, m.API), wire.Session), index)
	resp, err := c.Digest(ctx)
	m.Index = resp.Index
	m.Digest = resp.Digest
	m.Error = ""
	if err != nil {
		m.Error = err.Error()
	}
}
