package api

import (
	"errors"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file tells a holder which change has taken its resources.

// maxLossRecords is how many of a claim's latest audit records are searched for its loss.
const maxLossRecords = 20

// losses implements wire.RenewedHolds.Losses for the changes after a log index.
func (c *call) losses(view *fsm.View, consumers []tree.UUID, after uint64) ([]wire.HoldLoss, error) {
	requested := make(map[tree.UUID]bool, len(consumers))
	for _, id := range consumers {
		requested[id] = true
	}
	recent, err := c.recentLosses(view.Tree, requested, after, view.Index)
	if err != nil || len(recent) > 0 || len(consumers) != 1 || c.s.auditDir == "" {
		return recent, err
	}
	_, exists := view.Tree.FindConsumer(consumers[0])
	_, expired := view.Tree.ExpiredClaim(consumers[0])
	if exists || expired {
		return nil, nil
	}
	if _, err := c.s.node.Changes(after); !errors.Is(err, feed.ErrGone) {
		return nil, err // the recent changes were complete
	}
	return c.auditedLosses(view, consumers[0], after)
}

// auditedLosses returns the change after a log index that ended a claim, if the audit log has it. The caller needs
// no right to read the history, only the right to resume the claim.
func (c *call) auditedLosses(view *fsm.View, consumer tree.UUID, after uint64) ([]wire.HoldLoss, error) {
	page, err := c.searchAudit(view.Index, func() (audit.Page, error) {
		q := audit.HistoryQuery{Names: []string{"consumer:" + consumer.String()}, Limit: maxLossRecords}
		page, err := audit.History(c.r.Context(), c.s.auditDir, q)
		if _, broken := errors.AsType[*audit.BrokenError](err); broken {
			return audit.Page{}, nil // an error would keep the holder from ever claiming again
		}
		return page, err
	})
	if err != nil {
		return nil, err
	}
	records := slices.DeleteFunc(page.Records, func(r audit.Record) bool {
		return r.Kind != audit.Change || r.Index > view.Index || slices.Contains(r.Did, audit.Unknown)
	})
	claim, ok := endedClaimIn(records)
	if !ok || !c.mayHaveHeld(view.Tree, &claim) {
		return nil, nil
	}
	var losses []wire.HoldLoss
	for _, r := range records {
		expired := slices.Contains(r.Ops, tree.EndHolds{}.Kind())
		ended := endsClaim(r) || slices.Contains(r.Ops, tree.Release{}.Kind()) // releasing an expired lease changes no values
		switch {
		case r.Index <= after || !ended:
		case !expired:
			return []wire.HoldLoss{{Consumer: consumer.String(), User: r.User, Client: r.Client}}, nil
		case losses == nil:
			until, _ := time.Parse(time.RFC3339, valueBefore(r, "until")) // zero if it had no end
			losses = []wire.HoldLoss{{Consumer: consumer.String(), Expired: true, Until: until}}
		}
	}
	return losses, nil
}

// endedClaimIn returns the last owner and the start of a claim that has ended, from its history. If that lacks
// the beginning, the start is too late.
func endedClaimIn(records []audit.Record) (claim tree.ExpiredClaim, ok bool) {
	i := slices.IndexFunc(records, endsClaim)
	if i < 0 {
		return claim, false
	}
	claim.Project = valueBefore(records[i], "project")
	claim.User = valueBefore(records[i], "user")
	claim.Started = tree.Time(records[len(records)-1].Time.UnixMicro())
	return claim, true
}

func endsClaim(r audit.Record) bool { return slices.Contains(r.Did, "released") }

// valueBefore returns what a field of the consumer was before a record of its history changed it, or "".
func valueBefore(r audit.Record, field string) string {
	for _, v := range r.Changes {
		if v.Kind == string(tree.ChangedConsumer) && v.Field == field {
			return v.Before
		}
	}
	return ""
}

// mayHaveHeld reports whether the caller may learn why a claim that no longer exists has ended.
func (c *call) mayHaveHeld(s *tree.State, r *tree.ExpiredClaim) bool {
	return s.MayResume(c.caller(), r) || c.early.mayHaveMade(r.User, r.Started)
}

// recentLosses returns, for each consumer, the last change between two log indexes that took resources
// from it. A user's change takes precedence over a later expiry, after which the holder would
// claim everything again. It only finds changes that are still in the node's feed.
func (c *call) recentLosses(s *tree.State, consumers map[tree.UUID]bool, after, through uint64) ([]wire.HoldLoss, error) {
	// Skip the indexes that the feed has dropped.
	after += uint64(sort.Search(int(through-after), func(i int) bool { //nolint:gosec // log indexes fit an int
		_, err := c.s.node.Changes(after + uint64(i)) //nolint:gosec // not negative
		return !errors.Is(err, feed.ErrGone)
	}))
	found := map[tree.UUID]wire.HoldLoss{}
	for after < through {
		page, err := c.s.node.Changes(after)
		if errors.Is(err, feed.ErrGone) {
			after++ // the feed dropped another entry meanwhile
			continue
		} else if err != nil {
			return nil, err
		}
		for i := range page.Entries {
			if err := c.addLosses(s, found, consumers, &page.Entries[i]); err != nil {
				return nil, err
			}
		}
		if after = page.Reached; page.More != nil && after < through {
			select { // the feed is updated just after the view
			case <-page.More:
			case <-c.r.Context().Done():
				return nil, reject(wire.CodeDeadline, "", "this node is still catching up: it has not applied index %d yet; try again, or use another node", through)
			}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b wire.HoldLoss) int { return strings.Compare(a.Consumer, b.Consumer) }), nil
}

// addLosses records what one log entry took from the consumers.
func (c *call) addLosses(s *tree.State, found map[tree.UUID]wire.HoldLoss, consumers map[tree.UUID]bool, e *feed.Entry) error {
	for i := range e.Results {
		if e.Results[i].Touched == nil {
			continue
		}
		for _, consumer := range c.losers(s, e.Results[i].Touched, consumers) {
			loss, err := lossOf(e.Data, i)
			if err != nil {
				return err
			}
			if earlier, ok := found[consumer]; ok && !earlier.Expired && loss.Expired {
				continue
			}
			if until := e.Results[i].Touched.OldHold(consumer).Until; loss.Expired && until != 0 {
				loss.Until = timeOf(until)
			}
			loss.Consumer = consumer.String()
			found[consumer] = loss
		}
	}
	return nil
}

// losers returns those of the consumers from which a command took resources, or the right to resume.
func (c *call) losers(s *tree.State, t *tree.Touched, consumers map[tree.UUID]bool) (all []tree.UUID) {
	for before, after := range t.Consumers() {
		if before.Exists() && consumers[before.UUID()] && c.reaches(s, before) && shrunk(before, after) {
			all = append(all, before.UUID())
		}
	}
	for _, r := range t.ReleasedExpired() {
		if consumers[r.Consumer] && c.mayHaveHeld(s, r) {
			all = append(all, r.Consumer)
		}
	}
	return all
}

// shrunk reports whether a change took any resource from a claim, or gave the claim to another
// project.
func shrunk(before, after tree.Consumer) bool {
	if !after.Exists() || after.Project() != before.Project() {
		return true
	}
	remaining := after.Allocations()
	return slices.ContainsFunc(before.Allocations(), func(old tree.Allocation) bool {
		return !slices.ContainsFunc(remaining, func(a tree.Allocation) bool {
			return a.Provider.Number() == old.Provider.Number() && a.Class == old.Class && a.Amount >= old.Amount
		})
	})
}

// lossOf describes who requested one command of a log entry.
func lossOf(data []byte, command int) (wire.HoldLoss, error) {
	entry, err := fsm.DecodeEntry(data)
	if err != nil {
		return wire.HoldLoss{}, err
	}
	cmd, err := fsm.DecodeCommand(entry.Commands[command])
	if err != nil {
		return wire.HoldLoss{}, err
	}
	origin, _, _ := entry.Origin(command) // an origin in a newer format counts as unknown
	expired := slices.ContainsFunc(cmd.Txn.Ops, func(op tree.Op) bool { _, ok := op.(tree.EndHolds); return ok })
	return wire.HoldLoss{Expired: expired, User: origin.User, Client: origin.Client}, nil
}
