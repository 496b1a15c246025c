package cli

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// forFlag is when a claim ends.
func forFlag(cmd *cobra.Command, end *time.Duration, otherwise string) {
	cmd.Flags().DurationVar(end, "for", 0, "when the claim ends by itself, from now on: 4h, 90m, 7d (default: "+otherwise+")")
}

// secondsOf returns --for in whole seconds, or 0 if it was not given.
func secondsOf(cmd *cobra.Command, end time.Duration) (int64, error) {
	if !cmd.Flags().Changed("for") {
		return 0, nil
	}
	seconds := int64((end + time.Second - 1) / time.Second)
	if end <= 0 || seconds > wire.ForSecondsMax {
		return 0, usage("for: %s is not from 1 second to 10 years", durationText(end))
	}
	return seconds, nil
}

func claimExtend() *cobra.Command {
	var end time.Duration
	cmd := &cobra.Command{
		Use:   "extend CONSUMER --for 2h",
		Short: "Change when a claim ends by itself",
		Long: "Change when a claim ends by itself. The new end counts from now on, and may be earlier than the old one.\n" +
			"For the claim of a job under \"treenode run\", this sets when the job is stopped.\n" +
			"A claim without an end gets none: somebody relies on it.",
		Example: "  treenode claim extend eva-notebook --for 2h",
		Args:    cobra.ExactArgs(1),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			seconds, err := secondsOf(s.cmd, end)
			if err != nil {
				return err
			}
			if seconds == 0 {
				return usage("--for is missing: how long the claim lasts from now on, such as 2h")
			}
			consumer, err := s.consumer(ctx, args[0])
			if err != nil {
				return err
			}
			s.again = []string{"treenode", "claim", "extend", consumer, "--for", durationText(end)}
			// A running job keeps its lease. If the store rejects the read, the write says why.
			hold, _, err := s.HoldOf(ctx, consumer, "")
			if err != nil && !client.IsRejected(err) {
				return err
			}
			result, err := s.ExtendHold(ctx, consumer, wire.HoldRequest{ForSeconds: seconds, LeaseSeconds: hold.LeaseSeconds})
			if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == wire.CodeInvalid && hold.LeaseSeconds != 0 {
				refused.Field, refused.Message = "", "the end of a running job can be moved once all members of the cluster are upgraded"
			}
			return s.done(result, err)
		}),
	}
	forFlag(cmd, &end, "it is needed")
	return mutation(cmd)
}

// consumer is the UUID of a consumer that is given by that or by its name. A change
// always goes by the UUID: the name may be another's when it is tried again.
func (s *session) consumer(ctx context.Context, ref string) (string, error) {
	if _, err := uuid.Parse(ref); err == nil {
		return ref, nil
	}
	found, _, err := s.consumerOf(ctx, ref)
	s.called[found.UUID] = ref
	return found.UUID, err
}

// consumerOf reads a consumer. Members of a project may read its claims that end, and no others:
// they get the names of its providers, too, which they can't ask for.
func (s *session) consumerOf(ctx context.Context, ref string) (wire.Consumer, book, error) {
	found, err := s.Consumer(ctx, ref)
	if client.CodeOf(err) != wire.CodeForbidden {
		return found, nil, err
	}
	held, _, refused := s.HoldOf(ctx, ref, "")
	if refused != nil {
		return found, nil, err
	}
	names := book{}
	for _, a := range held.Allocations {
		names[a.Provider] = a.Name
	}
	return consumerWithHold(held), names, nil
}

// consumerWithHold is what a member may know of a consumer.
func consumerWithHold(h wire.Hold) wire.Consumer {
	c := wire.Consumer{
		UUID: h.Consumer, Name: h.Name, Project: h.Project, User: h.User, Allocations: []wire.Allocation{},
		Until: h.Until, GraceUntil: h.GraceUntil, LeaseSeconds: h.LeaseSeconds, Fence: h.Fence,
	}
	for _, a := range h.Allocations {
		c.Allocations = append(c.Allocations, wire.Allocation{Provider: a.Provider, Resources: a.Resources})
	}
	return c
}

// ownHolds are the claims that members of a project may see, in place of a list that is refused
// to them. It is false where they may see none, or ask for more than whose the claims are.
func (s *session) ownHolds(ctx context.Context, filter client.ConsumerFilter, refused error) ([]wire.Consumer, book, bool) {
	if client.CodeOf(refused) != wire.CodeForbidden || filter != (client.ConsumerFilter{Project: filter.Project, User: filter.User}) {
		return nil, nil, false
	}
	list, names := []wire.Consumer{}, book{}
	for h, err := range s.Holds(ctx, client.HoldQuery{Project: filter.Project, User: filter.User}) {
		if err != nil {
			return nil, nil, false
		}
		list = append(list, consumerWithHold(h))
		for _, a := range h.Allocations {
			names[a.Provider] = a.Name
		}
	}
	return list, names, true
}

// endText says when a claim ends: "in 3h10m", "with its holder", or nothing.
func endText(c *wire.Consumer, now time.Time) string {
	if c.GraceUntil != nil {
		return endText(&wire.Consumer{Until: c.GraceUntil}, now) + " (grace)"
	}
	switch {
	case c.LeaseSeconds != 0 && c.Until == nil:
		return "with its holder"
	case c.Until == nil:
		return ""
	}
	if left := c.Until.Sub(now); left > 0 {
		return "in " + durationText(left)
	}
	return "now"
}

// durationText is a duration as --for takes it, with its two largest units: 3h10m, 6d4h, 45s.
func durationText(d time.Duration) string {
	const day = 24 * time.Hour
	unit := time.Second
	switch {
	case d >= day:
		unit = time.Hour
	case d >= time.Hour:
		unit = time.Minute
	}
	d = d.Round(unit)
	if d >= day {
		text := number(int64(d/day)) + "d"
		if rest := d % day; rest != 0 {
			text += number(int64(rest/time.Hour)) + "h"
		}
		return text
	}
	text := d.String()
	for _, none := range []string{"m0s", "h0m"} {
		if short, ok := strings.CutSuffix(text, none); ok {
			text = short + none[:1]
		}
	}
	return text
}

// endBefore is how long a claim lasts that is made anew: as long as the old one would have, and
// an hour if that ended with its holder, who is gone. It is 0 where the old one had no end, and
// negative where its time is over.
func endBefore(changes []wire.Change, now time.Time) time.Duration {
	for i := range changes {
		switch c := &changes[i]; {
		case c.Kind != "consumer" || c.Before == "":
		case c.Field == "lease_seconds":
			return time.Hour
		case c.Field == "until":
			until, err := time.Parse(time.RFC3339, c.Before)
			if left := until.Sub(now); err == nil && left >= time.Second {
				return left
			}
			return -1
		}
	}
	return 0
}
