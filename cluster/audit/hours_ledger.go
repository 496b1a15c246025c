package audit

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// modelHint is a substring of every line that changes a GPU's model.
const modelHint = gpu.TraitPrefix

// A ledger holds the claims that existed at one time. It moves back in time as changes are undone, and
// sums the periods that it has passed.
type ledger struct {
	q      HoursQuery
	claims map[string]*ledgerClaim // by consumer UUID
	models map[string]*ledgerModel // by provider UUID
	// inventories is nil unless the query has Visit.
	inventories map[string]*ledgerInventory // by provider UUID
	// entries counts the claims, their holdings, the unconfirmed periods, the inventories and the models.
	entries int
	// gaps are those passed so far, newest first.
	gaps []HoursGap
	// restores are the gaps that were restores, newest first.
	restores []restore
	// beginnings are the allocations that were made last in the scan.
	beginnings []beginning
	// periods are the times without a claim whose start the scan has not passed yet.
	periods map[allocationKey]period
	// corrections are those of the log's time that concern the line being undone.
	corrections corrections
	// sums are amount × microseconds. They are exact up to 2^53, which is 285 years of one GPU.
	sums map[HoursKey]float64
}

type ledgerClaim struct {
	consumer             string // UUID; empty unless the claim is in ledger.claims
	user, login, project string
	holdings             map[string]holding // by provider UUID
	// unassigned is the usage (amount × microseconds, by model) that is not yet added to an owner's
	// sums. If a claim ended in a gap, its owner is known only from an earlier line.
	unassigned map[string]float64
}

// A holding is an amount that is known to have been held just before end.
type holding struct {
	amount int64
	end    time.Time
	// gaps is len(ledger.gaps) when the holding was recorded. If the scan passes another gap, the
	// holding may have begun in that gap.
	gaps int
	// created and updated are the consumer's timestamps. They are set only for holdings that come from
	// the query's state.
	created, updated time.Time
	// unconfirmed are the times between a change of owner and a later gap. They count once an earlier line
	// shows that the amount was not claimed in that gap.
	unconfirmed []ownedPeriod
}

// An ownedPeriod is a time for which a claim had one owner.
type ownedPeriod struct {
	from, to             time.Time
	user, login, project string
}

// ledgerModel holds the values from which a GPU's short name is derived.
type ledgerModel struct {
	modelTrait, memoryTrait, identifier string
}

func newLedger(q HoursQuery) *ledger {
	return &ledger{
		q: q, claims: map[string]*ledgerClaim{}, models: map[string]*ledgerModel{}, periods: map[allocationKey]period{}, sums: map[HoursKey]float64{},
	}
}

// addState adds the claims that still run.
func (l *ledger) addState(ctx context.Context) error {
	l.addInventories()
	l.addRunningUnclaimed()
	for consumer := range l.q.State.ConsumersAmong(&tree.ConsumerFilter{Class: l.q.Class}, tree.UUID{}) {
		if err := ctx.Err(); err != nil {
			return err
		}
		c := l.claim(consumer.UUID().String())
		for _, a := range consumer.Allocations() {
			if a.Class == l.q.Class {
				l.setHolding(c, a.Provider.UUID().String(), holding{
					amount: a.Amount, end: l.q.Now,
					created: time.UnixMicro(int64(consumer.CreatedAt())), updated: time.UnixMicro(int64(consumer.UpdatedAt())),
				})
			}
		}
	}
	return nil
}

// claim returns the entry of a consumer. A new entry takes its owner from the query's state.
func (l *ledger) claim(uuid string) *ledgerClaim {
	c := l.claims[uuid]
	if c == nil {
		c = &ledgerClaim{consumer: uuid}
		if consumer, ok := l.findConsumer(uuid); ok {
			details, _ := consumer.Details()
			c.user = consumer.User()
			c.login = details.Login
			c.project = consumer.Project()
		}
		l.claims[uuid] = c
		l.entries++
	}
	return c
}

func (l *ledger) findConsumer(uuid string) (tree.Consumer, bool) {
	id, _ := tree.ParseUUID(uuid)
	return l.q.State.FindConsumer(id)
}

// setHolding replaces a holding, or removes it if the amount is 0.
func (l *ledger) setHolding(c *ledgerClaim, provider string, h holding) {
	l.entries -= len(c.holdings) + len(c.holdings[provider].unconfirmed)
	switch {
	case h.amount == 0:
		delete(c.holdings, provider)
	case c.holdings == nil:
		c.holdings = map[string]holding{provider: h}
	default:
		c.holdings[provider] = h
	}
	l.entries += len(c.holdings)
}

// ownerField returns the field that v changes, or nil if v is not about a consumer's owner.
func (l *ledger) ownerField(v *Value) *string {
	if v.Kind == string(tree.ChangedConsumer) {
		switch v.Field {
		case "user":
			return &l.claim(v.Consumer).user
		case "login":
			return &l.claim(v.Consumer).login
		case "project":
			return &l.claim(v.Consumer).project
		}
	}
	return nil
}

// undo moves the ledger to just before a command, which changed the values at the given time. It first
// counts everything after the command, with the owners and models of that time.
func (l *ledger) undo(values []Value, at time.Time) {
	l.undoInventories(values, at)
	l.addUnclaimed(values)
	l.assignRevived(values, at)
	lastSeen := l.lastSeen(values)
	for i := range values {
		if v := &values[i]; v.Kind == string(tree.ChangedAllocation) && v.Class == l.q.Class {
			l.undoAllocation(v, at, lastSeen[v.Consumer])
		} else if field := l.ownerField(v); field != nil {
			*field = v.After
		}
	}
	for i := range values {
		if v := &values[i]; l.ownerField(v) != nil {
			l.splitClaim(l.claims[v.Consumer], at)
		}
	}
	for i := range values {
		if v := &values[i]; v.Consumer == "" {
			l.undoModel(v)
		} else if field := l.ownerField(v); field != nil {
			*field = v.Before
		}
	}
	for i := range values {
		l.dropIfEmpty(values[i].Consumer)
	}
}

// assignRevived counts the claims that a command releases, but that existed again after a gap, as those in a
// backup do. The command's own values say that they have no owner afterwards.
func (l *ledger) assignRevived(values []Value, at time.Time) {
	if len(l.gaps) == 0 {
		return
	}
	for i := range values {
		v := &values[i]
		released := v.Kind == string(tree.ChangedAllocation) && v.Class == l.q.Class && v.After == ""
		if c := l.claims[v.Consumer]; released && c != nil && c.holdings[v.Provider].amount != 0 && cmp.Or(c.user, c.login, c.project) != "" {
			l.splitClaim(c, at)
		}
	}
}

// undoAllocation undoes a change at the given time. seen is zero unless the allocation counts only until then.
func (l *ledger) undoAllocation(v *Value, at, seen time.Time) {
	end, lastSeen := at, at
	if !seen.IsZero() {
		end = l.countedUntil(v, seen, at)
		lastSeen = earlier(seen, at)
	}
	key := allocationKey{v.Consumer, v.Provider}
	// A restored cluster's period may have begun before an end that only its predecessor has; see countPeriod.
	p := l.periods[key]
	beganEarlier := p.gaps < len(l.gaps) && p.from.Before(lastSeen)
	if v.After == "" && !beganEarlier {
		delete(l.periods, key)
	}
	before, _ := strconv.ParseInt(v.Before, 10, 64) // 0 if empty
	after, _ := strconv.ParseInt(v.After, 10, 64)
	c := l.claim(v.Consumer)
	if h := c.holdings[v.Provider]; h.amount == after {
		l.count(c, v.Provider, after, at, h.end)
		for _, p := range h.unconfirmed {
			owner := &ledgerClaim{user: p.user, login: p.login, project: p.project}
			l.count(owner, v.Provider, after, p.from, p.to)
			l.assign(owner)
		}
	} else { // it changed again in a gap
		l.count(c, v.Provider, h.amount, later(at, l.knownSince(h)), h.end)
		if len(l.gaps) > 0 {
			l.count(c, v.Provider, after, at, l.knownUntil(v))
		}
	}
	if before == 0 {
		l.noteBeginning(v, at)
	}
	l.setHolding(c, v.Provider, holding{amount: before, end: end, gaps: len(l.gaps)})
}

// knownSince returns the earliest time from which h is known to have been held. Anything earlier needs
// a line that confirms it.
func (l *ledger) knownSince(h holding) time.Time {
	switch {
	case h.gaps == len(l.gaps):
		return h.created
	case h.updated.IsZero():
		return l.gaps[h.gaps].To
	}
	return earlier(h.updated, l.gaps[h.gaps].To)
}

// splitClaim adds a claim's usage after the given time to its present owner's sums.
func (l *ledger) splitClaim(c *ledgerClaim, at time.Time) {
	for provider, h := range c.holdings {
		since := later(at, l.knownSince(h))
		l.count(c, provider, h.amount, since, h.end)
		if to := earlier(since, h.end); to.After(at) {
			h.unconfirmed = append(h.unconfirmed, ownedPeriod{at, to, c.user, c.login, c.project})
			l.entries++
		}
		h.end = earlier(h.end, at)
		c.holdings[provider] = h
	}
	l.assign(c)
}

// assign adds what was counted for a claim to the sums of its owner.
func (l *ledger) assign(c *ledgerClaim) {
	for model, micros := range c.unassigned {
		if key, ok := l.q.Group(HoursKey{User: cmp.Or(c.user, c.login), Project: c.project, Model: model}); ok && len(l.sums) <= maxHoursGroups {
			l.sums[key] += micros
		}
	}
	c.unassigned = nil
}

// dropIfEmpty forgets a consumer once the scan has passed its creation. It keeps the entry if the
// query's state has the UUID: claim would otherwise attribute an earlier consumer with the same UUID
// to the current owner.
func (l *ledger) dropIfEmpty(uuid string) {
	c := l.claims[uuid]
	if c == nil || len(c.holdings) > 0 || c.user != "" || c.login != "" || c.project != "" {
		return
	}
	l.assign(c)
	if _, exists := l.findConsumer(uuid); !exists {
		delete(l.claims, uuid)
		l.entries--
	}
}

// count adds the part of from..to that is in the period.
func (l *ledger) count(c *ledgerClaim, provider string, amount int64, from, to time.Time) {
	micros := earlier(to, l.q.Until).Sub(later(from, l.q.Since)).Microseconds()
	if amount == 0 || micros <= 0 {
		return
	}
	if c.unassigned == nil {
		c.unassigned = map[string]float64{}
	}
	c.unassigned[l.model(provider).shortName()] += float64(amount) * float64(micros)
	l.visitSpan(provider, HoursSpan{From: from, To: to, Amount: amount, Consumer: c.consumer})
}

// closeAll counts the remaining claims and inventories from the start of the covered period.
func (l *ledger) closeAll(since time.Time) {
	for _, c := range l.claims {
		l.splitClaim(c, since)
	}
	for provider, inventory := range l.inventories {
		l.splitInventory(provider, later(since, inventory.created))
	}
}

// model returns the entry of a provider. A new entry takes its model from the query's state.
func (l *ledger) model(uuid string) *ledgerModel {
	m := l.models[uuid]
	if m != nil {
		return m
	}
	m = &ledgerModel{}
	id, _ := tree.ParseUUID(uuid)
	if p, ok := l.q.State.Find(tree.ByUUID(id)); ok {
		p.EachTrait(m.setTrait)
		for _, d := range p.Devices() {
			if d.Class == gpu.RecordClass {
				m.identifier = d.Identifier
			}
		}
	}
	l.models[uuid] = m
	l.entries++
	return m
}

// undoModel restores the model of a GPU that was replaced or removed. A model that was added is kept,
// because it also describes the GPU's earlier hours.
func (l *ledger) undoModel(v *Value) {
	switch {
	case v.Kind == string(tree.ChangedTrait) && gpu.IsTrait(v.Before):
		l.model(v.Provider).setTrait(v.Before)
	case v.Kind == string(tree.ChangedDevice) && v.Class == gpu.RecordClass && v.Before != "":
		l.model(v.Provider).identifier = v.Before
	}
}

func (m *ledgerModel) shortName() string {
	return gpu.Read([]string{m.modelTrait, m.memoryTrait}, m.identifier, "").ShortName()
}

func (m *ledgerModel) setTrait(trait string) {
	switch {
	case strings.HasPrefix(trait, gpu.ModelPrefix):
		m.modelTrait = trait
	case strings.HasPrefix(trait, gpu.MemoryPrefix):
		m.memoryTrait = trait
	}
}
