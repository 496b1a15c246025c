package claimcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// cancelWaiting is the fallback of "claim release" if a reference names no consumer; notFound is that
// error. If all references are IDs or names of waiting claims, it cancels those claims.
func cancelWaiting(ctx context.Context, s *session.Session, refs []string, notFound error) error {
	queue, err := s.Queue(ctx, client.OwnerFilter{})
	if err != nil { // the caller may not see the queue
		return notFound
	}
	var claims []wire.QueuedClaim
	seen, unmatched := map[string]bool{}, ""
	for _, ref := range refs {
		matches := 0
		for _, c := range queue.Claims {
			if c.ID != ref && c.Name != ref {
				continue
			}
			if matches++; !seen[c.ID] {
				claims, seen[c.ID] = append(claims, c), true
			}
		}
		if matches > 1 {
			return cmdutil.Usagef("%d waiting claims are named %q; use an ID from \"treenode status\", or \"treenode cancel\" for all your jobs of that name", matches, ref)
		}
		if matches == 0 {
			unmatched = ref
		}
	}
	if len(claims) == 0 {
		return notFound
	}
	if unmatched != "" {
		return cmdutil.Usagef("%q is not a waiting claim, but other arguments are; release waiting and granted claims in separate commands", unmatched)
	}
	if !isDryRun(s) {
		ctx := client.WithRequestID(ctx, "") // one ID cannot serve several claims, and a canceled one is not found again
		for i := range claims {
			if _, err = s.CancelWaiting(ctx, claims[i].ID); err != nil {
				claims = claims[:i]
				break
			}
		}
	}
	return cmp.Or(err, showCanceled(s, claims))
}

func isDryRun(s *session.Session) bool { return s.Cmd.Flag("dry-run").Value.String() == "true" }

// showCanceled prints the waiting claims that were canceled, if there are any.
func showCanceled(s *session.Session, claims []wire.QueuedClaim) error {
	if len(claims) == 0 {
		return nil
	}
	verb := "canceled"
	if isDryRun(s) {
		verb = "would cancel"
	}
	return s.Show(wire.Queue{Claims: claims}, func(out io.Writer) error {
		for _, c := range claims {
			text := fmt.Sprintf("%s the waiting claim %s of %s", verb, c.ID, treeview.Printable(cmp.Or(c.User, "unknown")))
			if len(c.Resources) > 0 {
				text += " for " + render.Amounts(c.Resources)
			}
			render.Linef(out, "%s", text)
		}
		return nil
	})
}
