package claimcmd

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// addForFlag adds --for to cmd. defaultText describes its default in the help.
func addForFlag(cmd *cobra.Command, end *time.Duration, defaultText string) {
	cmd.Flags().DurationVar(end, "for", 0, "expire the claim after this long: 4h, 90m, 7d (default: "+defaultText+")")
}

// forFlagSeconds returns --for in whole seconds, or 0 if it was not given.
func forFlagSeconds(cmd *cobra.Command, end time.Duration) (int64, error) {
	if !cmd.Flags().Changed("for") {
		return 0, nil
	}
	seconds := int64((end + time.Second - 1) / time.Second)
	if end <= 0 || seconds > wire.ForSecondsMax {
		return 0, cmdutil.Usagef("--for: %s must be from 1 second to 10 years", render.Duration(end))
	}
	return seconds, nil
}

// consumerUUID resolves a consumer's name or UUID, or a job's ID, to a UUID. Changes always use the UUID, because
// the name may belong to another consumer by the time of a retry.
func consumerUUID(ctx context.Context, s *session.Session, ref string) (string, error) {
	if _, err := uuid.Parse(ref); err == nil {
		return ref, nil
	}
	found, _, err := lookup.Consumer(ctx, s.Client, ref)
	if lookup.MayBeID(ref, err) {
		return consumerOfJob(ctx, s, ref)
	}
	s.Names[found.UUID] = ref
	return found.UUID, err
}

// ownHolds lists the holds that a project member may see, after listing consumers was forbidden. It
// returns false if that fails too, or if the filter uses more than project and user.
func ownHolds(ctx context.Context, s *session.Session, filter client.ConsumerFilter, rejection error) ([]wire.Consumer, lookup.NameIndex, bool) {
	if client.CodeOf(rejection) != wire.CodeForbidden || filter != (client.ConsumerFilter{Project: filter.Project, User: filter.User}) {
		return nil, nil, false
	}
	list, names := []wire.Consumer{}, lookup.NameIndex{}
	for h, err := range s.Holds(ctx, client.HoldQuery{Project: filter.Project, User: filter.User}) {
		if err != nil {
			return nil, nil, false
		}
		list = append(list, lookup.ConsumerWithHold(h))
		for _, a := range h.Allocations {
			names[a.Provider] = a.Name
		}
	}
	return list, names, true
}
