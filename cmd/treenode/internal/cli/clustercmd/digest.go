package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxDigestRounds limits the retries when members respond at different indexes, which happens
	// during writes.
	maxDigestRounds = 10
	// digestTimeout limits the request to one member.
	digestTimeout = 10 * time.Second
)

// memberDigest is one member's state digest, or the error from fetching it.
type memberDigest struct {
	ID     string `json:"id"`
	API    string `json:"api,omitempty"`
	Index  uint64 `json:"index,omitempty"`
	Digest string `json:"digest,omitempty"`
	Error  string `json:"error,omitempty"`
}

func clusterDigest() *cobra.Command {
	return &cobra.Command{
		Use:   "digest",
		Short: "Compare the members' states at one index",
		Long: "Fetch the SHA-256 of every member's state at the same recent index, and compare them. The exit code is 1 if they " +
			"differ, and 4 if not all could be compared.",
		Example: "  treenode cluster digest",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			newest, err := s.Digest(client.WithConsistency(ctx, wire.Linearizable))
			if err != nil {
				return err
			}
			cluster, err := s.Members(ctx)
			if err != nil {
				return err
			}
			members := make([]memberDigest, len(cluster.Members))
			for i, m := range cluster.Members {
				members[i] = memberDigest{ID: m.ID, API: m.API}
				if m.API == "" {
					members[i].Error = "it has no API address"
					if m.Error != "" {
						members[i].Error = m.Error
					}
				}
			}
			verdict := compareDigests(ctx, s, newest.Index, members)
			err = s.Show(struct {
				Equal   bool           `json:"equal"`
				Members []memberDigest `json:"members"`
			}{verdict == nil, members}, func(out io.Writer) error {
				var rows [][]string
				for _, m := range members {
					rows = append(rows, []string{m.ID, render.OrDash(m.API), render.Number(m.Index), render.OrDash(m.Digest), m.Error})
				}
				return render.Table(out, []string{"id", "api", "index", "digest", "error"}, rows, "api")
			})
			return errors.Join(err, verdict)
		}),
	}
}

// compareDigests polls the members until all that respond are at the same index, or two digests
// conflict. It returns nil if all members have the same state.
func compareDigests(ctx context.Context, s *session.Session, index uint64, members []memberDigest) error {
	seen := map[uint64]string{} // digest by index
	for range maxDigestRounds {
		var wait sync.WaitGroup
		for i := range members {
			if m := &members[i]; m.API != "" {
				wait.Go(func() { fetchDigest(ctx, s, index, m) })
			}
		}
		wait.Wait()
		unreachable, same := 0, true
		first := uint64(0)
		for _, m := range members {
			if m.Error != "" {
				unreachable++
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
		if same && unreachable > 0 {
			return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: fmt.Errorf("%d of %d members did not respond; the others have the "+
				"same state", unreachable, len(members))}
		}
		if same {
			return nil
		}
	}
	return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: errors.New("the members could not be compared, because writes kept them at different " +
		"indexes; try again")}
}

func fetchDigest(ctx context.Context, s *session.Session, index uint64, m *memberDigest) {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	ctx = client.WithMinIndex(client.WithConsistency(client.WithEndpoint(ctx, m.API), wire.Session), index)
	resp, err := s.Digest(ctx)
	m.Index = resp.Index
	m.Digest = resp.Digest
	m.Error = ""
	if err != nil {
		m.Error = err.Error()
	}
}
