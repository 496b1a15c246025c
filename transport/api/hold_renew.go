package api

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// renewReadTimeout is how long a successful renewal waits for this node to catch up with the
// leader. It is short, so that a lagging follower does not use up the holders' leases.
const renewReadTimeout = 250 * time.Millisecond

// renewHolds renews leases and reports the current state of the claims. It writes nothing: the
// leader keeps renewals in memory.
func (c *call) renewHolds() (response, error) {
	var req wire.RenewRequest
	if err := c.decode(&req); err != nil {
		return response{}, err
	}
	if len(req.Consumers) > wire.RenewMax {
		return response{}, reject(wire.CodeTooLarge, "consumers", "%d consumers were given; at most %d can be renewed at once", len(req.Consumers), wire.RenewMax)
	}
	local, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return response{}, err
	}
	consumers, rejected := parseUUIDList("consumers", req.Consumers)
	if rejected != nil {
		return response{}, rejected
	}
	leases, err := c.leasesOf(consumers, req.Holders)
	if err != nil {
		return response{}, err
	}
	c.adoptJobs(local, consumers)
	resp := wire.RenewedHolds{Gone: []string{}}
	requested := make(map[tree.UUID]bool, len(consumers))
	allowed := make([]cluster.Lease, 0, len(consumers))
	for i, id := range consumers {
		requested[id] = true
		// A claim that this node has not applied yet is passed on: the leader knows if it exists.
		if claim, ok := local.Tree.FindConsumer(id); ok && !c.reaches(local.Tree, claim) {
			resp.Gone = append(resp.Gone, req.Consumers[i])
		} else {
			allowed = append(allowed, leases[i])
		}
	}
	renewed, err := c.renew(allowed)
	if err != nil {
		return response{}, err
	}
	for _, id := range renewed.Gone {
		resp.Gone = append(resp.Gone, id.String())
	}
	resp.Index = renewed.Index

	// Without the state, a holder could not tell a claim that is gone from one without a lease.
	ctx, optional := c.r.Context(), len(resp.Gone) == 0 && req.LossesAfter == nil
	if optional {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, renewReadTimeout)
		defer cancel()
	}
	view, err := c.s.node.Read(ctx, cluster.Session, renewed.Index)
	if err != nil && optional {
		return response{body: resp}, nil
	} else if err != nil {
		return response{}, err
	}
	resp.Time = timeOf(c.s.node.Now())
	c.early = c.asEarlyOperator(view, consumers) // the local state may have been from before the upgrade
	for _, l := range allowed {
		if claim, ok := view.Tree.FindConsumer(l.Consumer); ok && c.maySeeClaim(claim) && c.reaches(view.Tree, claim) {
			resp.Holds = append(resp.Holds, showHoldWithGrace(view, claim))
		}
	}
	c.addResumable(&resp, view.Tree, allowed)
	if req.LossesAfter != nil {
		resp.Losses, err = c.losses(view.Tree, requested, min(*req.LossesAfter, view.Index), view.Index)
	}
	return response{body: resp}, err
}

// losses returns, for each consumer, the last change between two log indexes that took resources
// from it. A user's change takes precedence over a later expiry, after which the holder would
// claim everything again. It only finds changes that are still in the node's feed.
func (c *call) losses(s *tree.State, consumers map[tree.UUID]bool, after, through uint64) ([]wire.HoldLoss, error) {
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
		if consumers[r.Consumer] && (s.MayResume(c.caller(), r) || c.early.mayHaveMade(r.User, r.Started)) {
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
