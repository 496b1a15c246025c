package api

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// Before format level 9, an operator's claim got no user, and nothing in the state says who made it. A job
// shows whose it is by renewing its lease, so the node then records the caller as its user. The account may
// have changed before that renewal, so the rights that count are those that the user had at first. A claim
// without a lease stays without a user.

const (
	// adoptTimeout limits the delay of a renewal.
	adoptTimeout = 500 * time.Millisecond
	// maxUnownedClaims limits wire.Result.Unowned.
	maxUnownedClaims = 100
)

// earlyOperator is a stored user who may have made claims that got no user. The zero value has made none.
type earlyOperator struct {
	// identity has the rights of that time.
	identity auth.Identity
	// until is the latest start of such a claim.
	until tree.Time
}

// mayHaveMade reports whether a claim with the given user and start may be the operator's.
func (o *earlyOperator) mayHaveMade(user string, started tree.Time) bool {
	return user == "" && o.until != 0 && started <= o.until
}

// ownersSince returns when a cluster that was already in use reached level 9, and otherwise 0.
func ownersSince(view *fsm.View) tree.Time { return view.TicketKey().UnsignedUntil }

// asEarlyOperator returns the caller as an earlyOperator, or the zero value if they were none.
func (c *call) asEarlyOperator(view *fsm.View, consumers []tree.UUID) earlyOperator {
	until := ownersSince(view)
	if until == 0 || !c.caller().Stored() {
		return earlyOperator{}
	}
	early := earlyOperator{c.out.identity, until}
	candidate := early
	if first, changed := view.Tree.FindRevokedToken(early.identity.Token); changed {
		candidate = early.before(first)
	}
	if c.s.policy.Allows(policy.WriteConsumers, candidate.identity, "") {
		return candidate
	}
	// A job follows a new login, so it may have begun with another token. That search is seldom needed.
	mayBeTheirs := func(id tree.UUID) bool {
		_, exists := view.Tree.FindConsumer(id)
		return !exists || early.mayHaveClaimed(view.Tree, id) // a job must learn why its claim is gone
	}
	if !slices.ContainsFunc(consumers, mayBeTheirs) {
		return earlyOperator{}
	}
	var latest earlyOperator // a token that was revoked before a job began says nothing about that job
	for t := range view.Tree.RevokedTokens() {
		if t.User != early.identity.User {
			continue
		}
		candidate = early.before(&t)
		if candidate.until > latest.until && c.s.policy.Allows(policy.WriteConsumers, candidate.identity, "") {
			latest = candidate
		}
	}
	return latest
}

// before returns the operator with the rights that a token had at first.
func (o *earlyOperator) before(t *tree.RevokedToken) earlyOperator {
	id := o.identity
	id.Project, id.Roles = t.Project, t.Roles
	id.System, id.Revoked = t.Project == "", time.Time{}
	return earlyOperator{id, min(o.until, t.At)}
}

// reaches reports whether the caller may renew a claim.
func (c *call) reaches(s *tree.State, claim tree.Consumer) bool {
	return s.Reaches(c.caller(), claim) || c.early.mayHaveMade(claim.User(), claim.CreatedAt())
}

// adoptJobs sets c.early, and records the caller as the user of those consumers that are jobs without a user.
// A failure is not reported: it must not cost a job its lease, and the next renewal tries again.
func (c *call) adoptJobs(view *fsm.View, consumers []tree.UUID) {
	c.early = c.asEarlyOperator(view, consumers)
	if c.early.until == 0 || view.Tree.Rules() < tree.RulesSixth {
		return
	}
	jobs := slices.DeleteFunc(slices.Clone(consumers), func(id tree.UUID) bool {
		_, expired := view.Tree.ExpiredClaim(id)
		hold, _ := view.Tree.HoldOf(id)
		isJob := expired || hold.Lease != 0
		return !isJob || !c.early.mayHaveClaimed(view.Tree, id)
	})
	if len(jobs) == 0 {
		return
	}
	id := c.early.identity
	id.Token = tree.TokenHash{} // or the state would go by the present account
	ctx, cancel := context.WithTimeout(c.r.Context(), adoptTimeout)
	defer cancel()
	if c.recordOperator(ctx) == nil { // or the longest duration of every user would apply to the job
		_ = c.proposeFirst(ctx, tree.AdoptClaims{User: id.User, Consumers: jobs}, id, policy.WriteConsumers)
	}
}

// mayHaveClaimed is like mayHaveMade for a consumer, whose lease may have run out.
func (o *earlyOperator) mayHaveClaimed(s *tree.State, consumer tree.UUID) bool {
	if r, expired := s.ExpiredClaim(consumer); expired {
		return o.mayHaveMade(r.User, r.Started)
	}
	claim, exists := s.FindConsumer(consumer)
	return exists && o.mayHaveMade(claim.User(), claim.CreatedAt())
}

// adoptReleasedJobs calls adoptJobs for a confined caller's job that ends before its next renewal.
func (c *call) adoptReleasedJobs(txn *tree.Txn) error {
	if len(txn.Ops) != 1 || !c.caller().Confined() {
		return nil
	}
	release, ok := txn.Ops[0].(tree.Release)
	if !ok {
		return nil
	}
	if dryRun, err := c.boolParam(wire.ParamDryRun); err != nil || dryRun {
		return err
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return err
	}
	c.adoptJobs(view, release.Consumers)
	return nil
}

// unownedClaims returns claims that may be a user's, but are not released with the user's. With adopted, it
// includes those that the user has adopted since that release.
func unownedClaims(view *fsm.View, user string, adopted bool) (ids []string) {
	until := ownersSince(view)
	if view.Tree.Rules() < tree.RulesFifth {
		until = math.MaxInt64
	}
	if until == 0 {
		return nil
	}
	choice := &tree.Choice{Owned: tree.Owned{Users: []string{""}}}
	if adopted {
		choice.Users = append(choice.Users, user)
	}
	for claim := range view.Tree.ConsumersAmong(choice, tree.UUID{}) {
		if choice.Holds(claim) && claim.CreatedAt() <= until {
			ids = append(ids, claim.UUID().String())
		}
		if len(ids) == maxUnownedClaims {
			return ids
		}
	}
	for r := range view.Tree.ExpiredClaims() {
		mayRun := !r.Absent && slices.Contains(choice.Users, r.User)
		if mayRun && r.Started <= until && len(ids) < maxUnownedClaims {
			ids = append(ids, r.Consumer.String())
		}
	}
	return ids
}
