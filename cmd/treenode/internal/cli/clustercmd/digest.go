package clustercmd

import (
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/digests"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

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
			members := make([]digests.Member, len(cluster.Members))
			for i, m := range cluster.Members {
				members[i] = digests.Member{ID: m.ID, API: m.API}
				if m.API == "" {
					members[i].Error = "it has no API address"
					if m.Error != "" {
						members[i].Error = m.Error
					}
				}
			}
			verdict := digests.Compare(ctx, s.Client, newest.Index, members)
			err = s.Show(struct {
				Equal   bool             `json:"equal"`
				Members []digests.Member `json:"members"`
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
