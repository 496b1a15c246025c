package migrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// This file copies the details of claims and the limits of users. Both need version 3 of the stream.

// UserLimit is the most of a class that a user may hold, or the seconds that their claims may last.
type UserLimit struct {
	User          string `json:"user"`
	ResourceClass string `json:"resource_class"`
	Limit         int64  `json:"limit"`
}

func (l UserLimit) sameKey(o UserLimit) bool {
	return l.User == o.User && l.ResourceClass == o.ResourceClass
}

// userLimits reads all user limits, in order.
func (r *clusterReader) userLimits(ctx context.Context) ([]UserLimit, error) {
	limits, err := r.c.UserLimits(ctx, "")
	var all []UserLimit
	for _, l := range limits {
		all = append(all, UserLimit{l.User, l.ResourceClass, l.Limit})
	}
	return all, err
}

func (r *streamReader) userLimit(l UserLimit) error {
	if r.version < formatVersion3 {
		return fmt.Errorf("the export has a user limit, which version %d of the format does not support", r.version)
	}
	if l.User == "" || l.ResourceClass == "" || l.Limit < 0 {
		return fmt.Errorf("the limit of user %q for class %q is invalid", excerpt(l.User), excerpt(l.ResourceClass))
	}
	r.contents.UserLimits = append(r.contents.UserLimits, l)
	return r.checkUnique("user limit", l.ResourceClass+" of "+l.User)
}

// liftUserLimits temporarily removes the target's user limits that could reject the source's claims.
func (p *planner) liftUserLimits() {
	if len(p.target.UserLimits) == 0 {
		return
	}
	// needed is an upper bound for each class, by user and for the user who needs most.
	needed := map[string]map[string]int64{wire.EveryUser: {}}
	for _, c := range slices.Concat(p.source.Consumers, p.target.Consumers) {
		if c.User == "" {
			continue
		}
		if needed[c.User] == nil {
			needed[c.User] = map[string]int64{}
		}
		own := needed[c.User]
		for _, a := range c.Allocations {
			for class, amount := range a.Resources {
				own[class] += amount
			}
		}
		if c.Until != nil {
			start := time.Now()
			if c.Details != nil {
				start = c.Details.StartedAt
			}
			own[wire.DurationClass] = max(own[wire.DurationClass], int64((c.Until.Sub(start)+expiryTolerance)/time.Second))
		}
		for class, amount := range own {
			needed[wire.EveryUser][class] = max(needed[wire.EveryUser][class], amount)
		}
	}
	// Without a user's own limit, the default would apply, so it goes whenever any limit of its class does.
	lift := map[string]bool{}
	for _, l := range p.target.UserLimits {
		lift[l.ResourceClass] = lift[l.ResourceClass] || needed[l.User][l.ResourceClass] > l.Limit
	}
	if !slices.ContainsFunc(p.source.Consumers, p.mayWrite) {
		return
	}
	add := p.newStage("temporary removal of user limits", false)
	for _, l := range p.target.UserLimits {
		if lift[l.ResourceClass] {
			p.liftedUserLimits = append(p.liftedUserLimits, l)
			add(wire.Op{SetUserLimit: &wire.SetUserLimit{User: l.User, ResourceClass: l.ResourceClass}})
		}
	}
}

// mayWrite reports whether the import may claim a consumer or change its end.
func (p *planner) mayWrite(want Consumer) bool {
	have, ok := p.targetConsumers[want.UUID]
	return !ok || !p.sameConsumer(want, have) || p.expiryUpdateOps(&want, &have) != nil
}

// setUserLimits is setLimits for users.
func (p *planner) setUserLimits() {
	add := p.newStage("user limits", false)
	set := func(l UserLimit) {
		add(wire.Op{SetUserLimit: &wire.SetUserLimit{User: l.User, ResourceClass: l.ResourceClass, Limit: &l.Limit}})
		p.plan.Summary.LimitsSet++
	}
	for _, l := range p.source.UserLimits {
		if !slices.Contains(p.target.UserLimits, l) || slices.Contains(p.liftedUserLimits, l) {
			set(l)
		}
	}
	for _, l := range p.liftedUserLimits {
		if !slices.ContainsFunc(p.source.UserLimits, l.sameKey) {
			set(l)
		}
	}
}

// compareUserLimits is compareLimits for users.
func compareUserLimits(c *comparison, source, target []UserLimit) {
	for _, l := range source {
		c.subject = Difference{Kind: "user limit", ID: l.ResourceClass, Name: l.User}
		if i := slices.IndexFunc(target, l.sameKey); i < 0 {
			c.addDifference("limit", formatValue(l.Limit), "")
		} else {
			c.compareField("limit", l.Limit, target[i].Limit)
		}
	}
}
