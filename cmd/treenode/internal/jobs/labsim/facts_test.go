package labsim

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// This file copies the facts of a state, and does the checks' own arithmetic on them. It uses none of the
// store's sums or verdicts.

const gpuClass, cpuClass = "PGPU", "VCPU"

// never is later than any end.
const never = tree.Time(math.MaxInt64)

func after(t tree.Time, d time.Duration) tree.Time { return t + tree.Time(d.Microseconds()) }

func elapsed(from, to tree.Time) time.Duration { return time.Duration(to-from) * time.Microsecond }

// slot is one class of one provider.
type slot struct{ provider, class string }

// pool is what requests compete for: the GPUs or the CPUs of a machine, or the licences.
type pool struct{ root, class string }

var licencePool = pool{"licences", licenceClass}

// inventory is what a slot has.
type inventory struct {
	slot
	root     string
	capacity int64
	// These also apply below the provider that has the cause.
	operatorCordon, agentCordon, silent bool
	// inUse is set if the agent's cordon is for a process without a claim.
	inUse bool
	// stoppingUntil, if not zero, is the time until which a job that somebody has released may still use the inventory.
	stoppingUntil tree.Time
	// watched is set if the cluster has had a heartbeat of its host.
	watched bool
	// broken is set if the agent has reported that the GPU cannot be used.
	broken bool
}

func (s inventory) works() bool { return !s.broken }

func (s inventory) inService() bool {
	return !s.broken && !s.operatorCordon && !s.agentCordon && !s.silent
}

// planned reports whether a reservation may wait for the inventory. It ignores a cordon for a process without a claim,
// because no such process runs for an hour in the simulation.
func (s inventory) planned() bool {
	s.agentCordon = s.agentCordon && !s.inUse
	return s.inService()
}

// storedClaim is a consumer with its allocations.
type storedClaim struct {
	id, label, user, project string
	amounts                  map[slot]int64
	created                  tree.Time
	hold                     tree.Hold
	// end includes the grace period. It is 0 if none is declared.
	end tree.Time
	// reported is set for an expired claim whose job an agent reports.
	reported bool
}

func (c *storedClaim) amount(class string) (sum int64) {
	for s, amount := range c.amounts {
		if s.class == class {
			sum += amount
		}
	}
	return sum
}

// facts are what the checks know of one state. They are immutable.
type facts struct {
	inventories []inventory
	claims      map[string]*storedClaim
	// expired has the claims whose lease has run out, and which may resume.
	expired map[string]*storedClaim
	// settings has the limits, the ratios and the operator's cordons. A missing key means that none is set.
	settings map[string]int64
	admins   []string
}

func readFacts(s *tree.State) *facts {
	b := &facts{claims: map[string]*storedClaim{}, expired: map[string]*storedClaim{}, settings: map[string]int64{}}
	for p := range s.Providers(0) {
		b.addProvider(p)
	}
	for r := range s.Stopping() {
		b.addStopping(s, &r)
	}
	for c := range s.Consumers(tree.UUID{}) {
		details, _ := c.Details()
		claim := &storedClaim{
			id: c.UUID().String(), label: labelOf(c.Name(), details.Command), user: c.User(), project: c.Project(),
			amounts: map[slot]int64{}, created: c.CreatedAt(),
		}
		claim.hold, _ = c.Hold()
		claim.end = c.DeclaredEnd(claim.hold)
		for _, a := range c.Allocations() {
			claim.amounts[slot{a.Provider.Name(), a.Class}] = a.Amount
		}
		b.claims[claim.id] = claim
	}
	for r := range s.ExpiredClaims() {
		claim := &storedClaim{id: r.Consumer.String(), user: r.User, amounts: map[slot]int64{}, hold: r.Hold, reported: !r.RunsOn.IsZero()}
		for _, a := range r.Allocations {
			name := a.Provider.UUID.String() // of a provider that is gone
			if p, ok := s.Find(a.Provider); ok {
				name = p.Name()
			}
			claim.amounts[slot{name, a.Class}] = a.Amount
		}
		b.expired[claim.id] = claim
	}
	for limit := range s.Limits("") {
		b.settings[limitKey(limit.Project, limit.Class)] = cmp.Or(limit.Amount, zeroLimit)
	}
	for _, limit := range s.UserLimits() {
		b.settings[limitKey(limit.User, limit.Class)] = cmp.Or(limit.Amount, zeroLimit)
	}
	for u := range s.Users() {
		if slices.Contains(u.Roles, roleAdmin) {
			b.admins = append(b.admins, u.Name)
		}
	}
	return b
}

func (b *facts) addProvider(p tree.Provider) {
	common := inventory{root: p.Root().Name(), broken: p.HasTrait(gpu.TraitUnusable)}
	for above, ok := p, true; ok; above, ok = above.Parent() {
		switch cordon := above.Cordon(); {
		case cordon == nil:
		case isAgentReason(cordon.Reason):
			common.agentCordon = true
			_, common.inUse = gpu.ParseUnclaimed(strings.TrimPrefix(cordon.Reason, tree.AgentReason))
		default:
			common.operatorCordon = true
			b.settings[cordonKey(above.Name())] = 1
		}
		if heartbeat, ok := above.Heartbeat(); ok {
			common.watched, common.silent = true, heartbeat.SilentSince != 0
		}
	}
	for _, i := range p.Inventories() {
		s := common
		s.slot = slot{p.Name(), i.Class}
		s.capacity = int64(float64(i.Total-i.Reserved) * i.Ratio.Float64())
		b.inventories = append(b.inventories, s)
		if i.Class == gpuClass {
			b.settings[ratioKey(p.Name())] = int64(i.Ratio.Float64())
		}
	}
}

func (b *facts) addStopping(s *tree.State, r *tree.StoppingJobs) {
	for _, a := range r.Allocations {
		p, exists := s.Find(a.Provider)
		for i := range b.inventories {
			if exists && b.inventories[i].slot == (slot{p.Name(), a.Class}) {
				b.inventories[i].stoppingUntil = after(r.At, lease)
			}
		}
	}
}

// inventory returns the inventory of a slot. Its capacity is 0 if there is none.
func (b *facts) inventory(of slot) inventory {
	if i := slices.IndexFunc(b.inventories, func(s inventory) bool { return s.slot == of }); i >= 0 {
		return b.inventories[i]
	}
	return inventory{}
}

// edited returns the facts with one claim added or replaced, or removed if c is nil.
func (b *facts) edited(id string, c *storedClaim) *facts {
	next := *b
	next.claims = map[string]*storedClaim{}
	for _, other := range b.claims {
		next.claims[other.id] = other
	}
	delete(next.claims, id)
	if c != nil {
		next.claims[id] = c
	}
	return &next
}

// everyClaim and noClaim select the claims that count.
func everyClaim(*storedClaim) bool { return true }
func noClaim(*storedClaim) bool    { return false }

func (b *facts) used(s slot, counts func(*storedClaim) bool) (sum int64) {
	for _, c := range b.claims {
		if c.amounts[s] > 0 && counts(c) {
			sum += c.amounts[s]
		}
	}
	return sum
}

// hasRoomFor reports whether the amounts of a claim that the facts lack are free, in service or not.
func (b *facts) hasRoomFor(c *storedClaim) bool {
	for s, amount := range c.amounts {
		if b.used(s, everyClaim)+amount > b.inventory(s).capacity {
			return false
		}
	}
	return true
}

// room returns how much of a pool one request could get. It gets at most one share of each GPU.
func (b *facts) room(p pool, usable func(inventory) bool, counts func(*storedClaim) bool) (sum int64) {
	for _, s := range b.inventories {
		if s.root != p.root || s.class != p.class || !usable(s) {
			continue
		}
		free := max(0, s.capacity-b.used(s.slot, counts))
		if p.class == gpuClass {
			free = min(free, 1)
		}
		sum += free
	}
	return sum
}

// quota is a limit on one class, of a user or a project.
type quota struct {
	owner, class string
	ofUser       bool
	limit, used  int64
}

// userLimit returns a user's own limit, or else the default. It is 0 if there is none; see zeroLimit.
func (b *facts) userLimit(user, class string) int64 {
	if limit := b.settings[limitKey(user, class)]; limit != 0 || user == "" {
		return limit
	}
	if slices.Contains(b.admins, user) {
		return 0
	}
	return b.settings[limitKey(wire.EveryUser, class)]
}

// longest returns a user's longest duration, or 0.
func (b *facts) longest(user string) time.Duration {
	return time.Duration(b.userLimit(user, wire.DurationClass)) * time.Second
}

// quotas returns the limits that apply to a claim of one class.
func (b *facts) quotas(user, project, class string) (all []quota) {
	for _, q := range []quota{
		{owner: user, class: class, ofUser: true, limit: b.userLimit(user, class)},
		{owner: project, class: class, limit: b.settings[limitKey(project, class)]},
	} {
		if q.limit == 0 {
			continue
		}
		q.limit = max(0, q.limit)
		for _, c := range b.claims {
			if q.covers(c.user, c.project) {
				q.used += c.amount(class)
			}
		}
		all = append(all, q)
	}
	return all
}

func (q quota) covers(user, project string) bool {
	if q.ofUser {
		return q.owner == user
	}
	return q.owner == project
}
