package tree

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// model is a naive reference implementation, to which the random histories compare State. It copies
// whole maps, has no indexes, and recomputes every sum.
type model struct {
	revision  uint64
	next      uint32
	at        Time
	classes   map[string]bool
	traits    map[string]bool
	providers map[UUID]*modelProvider
	consumers map[UUID]*modelConsumer

	rules Rules
	// tombstones holds the last generation of deleted providers and consumers.
	tombstones map[UUID]uint64
	// names holds the names of aggregates and consumers.
	names map[NameOf]map[UUID]string
	ends  map[UUID]Hold // of claims
	// expired holds the claims whose lease ran out. resuming is set while one is made again.
	expired  map[UUID]modelExpired
	resuming bool
	base     *model // before the transaction
	// limits are the project limits, enforced unless beyond is set.
	limits     map[modelLimit]int64
	userLimits map[modelUserLimit]int64
	heartbeats map[UUID]Heartbeat
	beyond     bool
	// revoked holds the users who lost a token that the state remembers.
	revoked map[string]bool
	// roles and tokens are those of the stored users.
	roles     map[string]string
	operators map[string]bool
	tokens    map[modelToken]TokenHash
}

type modelLimit struct{ project, class string }

type modelProvider struct {
	uuid             UUID
	parent           UUID // zero for a root
	name             string
	number           uint32
	generation       uint64
	created, updated Time
	inventories      map[string]Inventory
	traits           map[string]bool
	aggregates       map[UUID]bool
	devices          map[modelDevice]string // its metadata
	cordon           *Cordon
}

type modelDevice struct{ class, identifier string }

type modelConsumer struct {
	uuid                UUID
	project, user, kind string
	generation          uint64
	created, updated    Time
	allocations         []modelAllocation
	details             Details
}

type modelAllocation struct {
	provider UUID
	class    string
	amount   int64
}

func newModel() *model {
	m := &model{
		next: 1, classes: map[string]bool{}, traits: map[string]bool{},
		providers: map[UUID]*modelProvider{}, consumers: map[UUID]*modelConsumer{}, tombstones: map[UUID]uint64{}, ends: map[UUID]Hold{},
		names: map[NameOf]map[UUID]string{OfAggregate: {}, OfConsumer: {}}, limits: map[modelLimit]int64{}, heartbeats: map[UUID]Heartbeat{},
		userLimits: map[modelUserLimit]int64{}, roles: map[string]string{}, tokens: map[modelToken]TokenHash{}, revoked: map[string]bool{},
		operators: map[string]bool{},
	}
	for _, name := range StandardResourceClasses() {
		m.classes[name] = true
	}
	for _, name := range StandardTraits() {
		m.traits[name] = true
	}
	return m
}

func (m *model) clone() *model {
	c := *m
	c.classes, c.traits, c.tombstones = maps.Clone(m.classes), maps.Clone(m.traits), maps.Clone(m.tombstones)
	c.ends, c.base = maps.Clone(m.ends), m
	c.names = map[NameOf]map[UUID]string{OfAggregate: maps.Clone(m.names[OfAggregate]), OfConsumer: maps.Clone(m.names[OfConsumer])}
	c.limits, c.heartbeats = maps.Clone(m.limits), maps.Clone(m.heartbeats)
	c.userLimits, c.expired = maps.Clone(m.userLimits), map[UUID]modelExpired{}
	maps.Copy(c.expired, m.expired)
	c.roles, c.tokens, c.revoked = maps.Clone(m.roles), maps.Clone(m.tokens), maps.Clone(m.revoked)
	c.operators = maps.Clone(m.operators)
	c.providers, c.consumers = map[UUID]*modelProvider{}, map[UUID]*modelConsumer{}
	for uuid, p := range m.providers {
		q := *p
		q.inventories, q.traits = maps.Clone(p.inventories), maps.Clone(p.traits)
		q.aggregates, q.devices = maps.Clone(p.aggregates), maps.Clone(p.devices)
		c.providers[uuid] = &q
	}
	for uuid, k := range m.consumers {
		q := *k
		q.allocations = slices.Clone(k.allocations)
		c.consumers[uuid] = &q
	}
	return &c
}

// apply mirrors State.Apply. It returns the next model, or the rejection code and the operation's
// index.
func (m *model) apply(at Time, txn Txn) (*model, Code, int) {
	for _, p := range txn.Preconditions {
		if !m.holds(p) {
			return nil, CodeConflict, -1
		}
	}
	next := m.clone()
	next.at, next.beyond = at, slices.ContainsFunc(txn.Preconditions, func(c Precondition) bool { return c.Kind == BeyondLimits })
	for i, op := range txn.Ops {
		before := next.generations()
		if code := next.execute(op); code != 0 {
			return nil, code, i
		}
		if next.rules >= RulesTombstones {
			_, raises := op.(RaiseGenerations)
			next.updateTombstones(before, raises)
		}
		maps.DeleteFunc(next.names[OfConsumer], func(uuid UUID, _ string) bool { return next.consumers[uuid] == nil })
		maps.DeleteFunc(next.expired, func(uuid UUID, _ modelExpired) bool { return next.consumers[uuid] != nil })
		maps.DeleteFunc(next.heartbeats, func(uuid UUID, _ Heartbeat) bool { return next.providers[uuid] == nil })
		maps.DeleteFunc(next.ends, func(uuid UUID, _ Hold) bool { return next.consumers[uuid] == nil })
	}
	next.revision++
	next.base = nil
	return next, 0, -1
}

func (m *model) generations() map[UUID]uint64 {
	all := map[UUID]uint64{}
	for uuid, p := range m.providers {
		all[uuid] = p.generation
	}
	for uuid, k := range m.consumers {
		all[uuid] = k.generation
	}
	return all
}

// updateTombstones continues the generations of recreated records and records deletions. raises is set
// if the operation sets generations instead of incrementing them.
func (m *model) updateTombstones(before map[UUID]uint64, raises bool) {
	for uuid := range m.generations() {
		last, had := m.tombstones[uuid]
		p := m.providers[uuid]
		if _, there := before[uuid]; !had || there && (p == nil || m.rules < RulesFreshGenerations) {
			continue
		}
		switch {
		case p != nil && m.rules < RulesFreshGenerations:
			p.generation += last + 1
		case p != nil && p.generation == 0: // unchanged since it was recreated
		case p != nil:
			if raises {
				last = max(last+1, p.generation) - p.generation
			}
			p.generation += last
			delete(m.tombstones, uuid)
		default:
			m.consumers[uuid].generation += last // which begins with 1
		}
	}
	now := m.generations()
	for uuid, generation := range before {
		if _, there := now[uuid]; !there {
			m.tombstones[uuid] = max(m.tombstones[uuid], generation)
		}
	}
}

func (m *model) holds(c Precondition) bool {
	p, k := m.find(c.Provider), m.consumers[c.Consumer]
	switch c.Kind {
	case StateRevision:
		return m.revision == c.Value
	case ProviderGeneration:
		return p != nil && p.generation == c.Value
	case ProviderAbsent:
		return p == nil
	case ConsumerGeneration:
		return k != nil && k.generation == c.Value
	case ConsumerAbsent:
		return k == nil
	case ConsumerHeld:
		if e, ok := m.expired[c.Consumer]; ok {
			return e.project == c.Project
		}
		_, ends := m.ends[c.Consumer]
		return k != nil && ends && k.project == c.Project
	case BeyondLimits, OwnHolds, OwnClaims, OwnHost: // no conditions on the state before
		return true
	case ProviderParent:
		if p == nil || c.Parent.IsZero() {
			return p != nil && p.parent.IsZero()
		}
		parent := m.find(c.Parent)
		return parent != nil && parent.uuid == p.parent
	case ConsumerHolder:
		panic("the model does not generate ConsumerHolder; see TestConsumerHolder")
	case ProviderHas:
		panic("the model does not generate ProviderHas; see TestProviderHas")
	}
	return false
}

func (m *model) find(r Ref) *modelProvider {
	if p, ok := m.providers[r.UUID]; ok {
		return p
	}
	return m.named(r.Name)
}

func (m *model) named(name string) *modelProvider {
	for _, p := range m.providers {
		if p.name == name {
			return p
		}
	}
	return nil
}

// inOrder are the providers in the order of their creation.
func (m *model) inOrder() []*modelProvider {
	return slices.SortedFunc(maps.Values(m.providers), func(a, b *modelProvider) int { return cmp.Compare(a.number, b.number) })
}

// inSubtree reports whether p is top or one of its descendants.
func (m *model) inSubtree(p *modelProvider, top UUID) bool {
	for ; p != nil; p = m.providers[p.parent] {
		if p.uuid == top {
			return true
		}
	}
	return false
}

func (m *model) roots() map[UUID]UUID {
	roots := map[UUID]UUID{}
	for uuid, p := range m.providers {
		for p.parent != (UUID{}) {
			p = m.providers[p.parent]
		}
		roots[uuid] = p.uuid
	}
	return roots
}

// markRerooted records a write for every provider whose root has changed.
func (m *model) markRerooted(before map[UUID]UUID) {
	for uuid, root := range m.roots() {
		if was, ok := before[uuid]; ok && was != root {
			m.providers[uuid].updated = m.at
		}
	}
}

func (m *model) used(provider UUID, class string) (sum int64) {
	for _, k := range m.consumers {
		for _, a := range k.allocations {
			if a.provider == provider && (class == "" || a.class == class) {
				sum += a.amount
			}
		}
	}
	return sum
}

// content formats the model in the same way as the function content formats a State.
func (m *model) content() string {
	var b strings.Builder
	fmt.Fprintf(&b, "revision %d\n", m.revision)
	for _, name := range slices.Sorted(maps.Keys(m.classes)) {
		fmt.Fprintf(&b, "%s ", name)
	}
	for _, name := range slices.Sorted(maps.Keys(m.traits)) {
		fmt.Fprintf(&b, "%s ", name)
	}
	roots := m.roots()
	for _, p := range m.inOrder() {
		fmt.Fprintf(&b, "\nprovider %d %s %s parent %s root %s generation %d times %d %d\n",
			p.number, p.uuid, p.name, p.parent, roots[p.uuid], p.generation, p.created, p.updated)
		for _, class := range slices.Sorted(maps.Keys(p.inventories)) {
			fmt.Fprintf(&b, " %s %v used %d;", class, p.inventories[class], m.used(p.uuid, class))
		}
		fmt.Fprintf(&b, " %s %s;", slices.Sorted(maps.Keys(p.traits)), slices.SortedFunc(maps.Keys(p.aggregates), compareUUID))
		for _, d := range slices.SortedFunc(maps.Keys(p.devices), func(a, b modelDevice) int {
			return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(a.identifier, b.identifier))
		}) {
			fmt.Fprintf(&b, " %s %s %q;", d.class, d.identifier, p.devices[d])
		}
		if p.cordon != nil {
			fmt.Fprintf(&b, " cordon %v", *p.cordon)
		}
		if heartbeat, ok := m.heartbeats[p.uuid]; ok {
			fmt.Fprintf(&b, " heartbeat %v", heartbeat)
		}
	}
	for _, uuid := range slices.SortedFunc(maps.Keys(m.consumers), compareUUID) {
		k := m.consumers[uuid]
		fmt.Fprintf(&b, "\nconsumer %s %q %q %q generation %d times %d %d\n", k.uuid, k.project, k.user, k.kind, k.generation, k.created, k.updated)
		for _, a := range k.allocations {
			fmt.Fprintf(&b, " %s %s %d;", a.provider, a.class, a.amount)
		}
	}
	for _, of := range []NameOf{OfAggregate, OfConsumer} {
		for _, uuid := range slices.SortedFunc(maps.Keys(m.names[of]), compareUUID) {
			fmt.Fprintf(&b, "\n%s %s is called %q", of.Noun(), uuid, m.names[of][uuid])
		}
	}
	for _, uuid := range slices.SortedFunc(maps.Keys(m.ends), compareUUID) {
		fmt.Fprintf(&b, "\nhold of %s: %v", uuid, m.ends[uuid])
	}
	for _, l := range slices.SortedFunc(maps.Keys(m.limits), func(a, b modelLimit) int {
		return cmp.Or(cmp.Compare(a.project, b.project), cmp.Compare(a.class, b.class))
	}) {
		fmt.Fprintf(&b, "\nproject %s may hold %d of %s and holds %d", l.project, m.limits[l], l.class, m.held(l))
	}
	return b.String() + m.peopleContent() + m.usersContent()
}

func content(s *State) string {
	var b strings.Builder
	fmt.Fprintf(&b, "revision %d\n", s.Revision())
	for _, name := range slices.Concat(slices.Sorted(slices.Values(s.ResourceClasses())), slices.Sorted(slices.Values(s.Traits()))) {
		fmt.Fprintf(&b, "%s ", name)
	}
	for p := range s.Providers(0) {
		var above UUID
		if parent, ok := p.Parent(); ok {
			above = parent.UUID()
		}
		fmt.Fprintf(&b, "\nprovider %d %s %s parent %s root %s generation %d times %d %d\n",
			p.Number(), p.UUID(), p.Name(), above, p.Root().UUID(), p.Generation(), p.CreatedAt(), p.UpdatedAt())
		for _, i := range slices.SortedFunc(slices.Values(p.Inventories()), func(a, b InventoryUsage) int { return cmp.Compare(a.Class, b.Class) }) {
			fmt.Fprintf(&b, " %s %v used %d;", i.Class, i.Inventory, i.Used)
		}
		fmt.Fprintf(&b, " %s %s;", slices.Sorted(slices.Values(p.Traits())), p.Aggregates())
		for _, d := range slices.SortedFunc(slices.Values(p.Devices()), func(a, b Device) int {
			return cmp.Or(cmp.Compare(a.Class, b.Class), cmp.Compare(a.Identifier, b.Identifier))
		}) {
			fmt.Fprintf(&b, " %s %s %q;", d.Class, d.Identifier, d.Metadata)
		}
		if c := p.Cordon(); c != nil {
			fmt.Fprintf(&b, " cordon %v", *c)
		}
		if heartbeat, ok := p.Heartbeat(); ok {
			fmt.Fprintf(&b, " heartbeat %v", heartbeat)
		}
	}
	for k := range s.Consumers(UUID{}) {
		fmt.Fprintf(&b, "\nconsumer %s %q %q %q generation %d times %d %d\n", k.UUID(), k.Project(), k.User(), k.Type(), k.Generation(), k.CreatedAt(), k.UpdatedAt())
		for _, a := range k.Allocations() {
			fmt.Fprintf(&b, " %s %s %d;", a.Provider.UUID(), a.Class, a.Amount)
		}
	}
	for r := range s.NameRecords() {
		fmt.Fprintf(&b, "\n%s %s is called %q", r.Of.Noun(), r.UUID, r.Name)
	}
	for uuid, h := range s.Holds(UUID{}) {
		fmt.Fprintf(&b, "\nhold of %s: %v", uuid, h)
	}
	for _, l := range slices.SortedFunc(s.Limits(""), func(a, b Limit) int { return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.Class, b.Class)) }) {
		fmt.Fprintf(&b, "\nproject %s may hold %d of %s and holds %d", l.Project, l.Amount, l.Class, l.Used)
	}
	return b.String() + peopleContent(s) + usersContent(s)
}
