package clustercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/fault"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

func clusterRemove() *cobra.Command {
	return &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a node, by its node id or Raft id",
		Long: "Remove a node, by its node id or Raft id, and say how many of the others may still fail. The cluster refuses " +
			"if the nodes that remain would have no majority.",
		Example: "  treenode cluster remove n3",
		Args:    cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			prepareNames(ctx, s.Cmd, s.Addresses...)
			// Ask first: the node that responds may be the one that is removed.
			listCtx, cancel := withCheckTimeout(ctx, s, doctorTimeout)
			before, listErr := s.Members(listCtx)
			cancel()
			if err := s.RemoveMember(ctx, args[0]); err != nil {
				return err
			}
			result := struct {
				Done      string `json:"done"`
				Tolerance string `json:"tolerance"`
			}{"removed " + args[0], toleranceWithout(before.Members, args[0])}
			if listErr != nil {
				result.Tolerance = "Cannot tell how many nodes may still fail: " + listErr.Error()
			}
			return s.Show(result, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "%s\n%s\n", result.Done, result.Tolerance)
				return err
			})
		}),
	}
}

// toleranceWithout says how many failures the cluster survives once the member id is removed. It counts
// demoted members as nodes. One of them may get its vote back, which does not change the size of a majority.
func toleranceWithout(members []wire.Member, id string) string {
	members = slices.DeleteFunc(slices.Clone(members), func(m wire.Member) bool {
		return m.ID == id || m.RaftID == id || (m.Role != "voter" && !m.Demoted)
	})
	voters, available := 0, 0
	var away []string
	for _, m := range members {
		if m.Role == "voter" {
			voters++
		}
		if m.Role == "voter" && m.Healthy && m.Unready == "" && !fault.Code(m.TroubleCode).IsWaiting() {
			available++
		} else {
			away = append(away, m.ID)
		}
	}
	text := "The cluster now has " + phrase.Count(len(members), "node")
	if len(away) > 0 {
		text += " (away: " + strings.Join(away, ", ") + ")"
	}
	if spare := available - (voters/2 + 1); spare > 0 {
		return fmt.Sprintf("%s. %d more may fail.", text, spare)
	}
	return text + ". One more failure would stop it."
}
