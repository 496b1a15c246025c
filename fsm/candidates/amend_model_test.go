package candidates

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// modelKey is an inventory, and modelPart what a claim has of it.
type modelKey struct{ provider, class string }

type modelPart struct {
	amount int64
	ids    []idset.ID
}

type modelClaim map[modelKey]modelPart

// amendModel decides amendments by looking at every provider.
type amendModel struct {
	world
	ranges map[modelKey]idset.Ranges
	claims map[tree.UUID]modelClaim
}

// randomSites returns two sites with racks, hosts and shared pools. Pools are shared through sites, hosts or NUMA nodes.
func randomSites(rng *rand.Rand) *amendModel {
	m := &amendModel{ranges: map[modelKey]idset.Ranges{}, claims: map[tree.UUID]modelClaim{}}
	add := func(name, parent string, inventories ...testInventory) *testProvider {
		m.world = append(m.world, &testProvider{name: name, parent: parent, inventories: inventories})
		return m.world[len(m.world)-1]
	}
	numbered := func(provider, class, text string) testInventory {
		ranges, _ := idset.ParseRanges(text)
		m.ranges[modelKey{provider, class}] = ranges
		return testInventory{class: class, total: ranges.Count()}
	}
	top := ""
	if rng.IntN(2) == 0 {
		top = add("world", "").name
	}
	for s := range 2 {
		site, sharedThrough := add(fmt.Sprint("site", s), top), rng.IntN(3)
		for r := range 2 {
			rack := add(fmt.Sprint(site.name, "-rack", r), site.name, testInventory{class: "CUSTOM_WATT", total: 12, maxUnit: 4})
			for h := range 1 + rng.IntN(12) {
				name := fmt.Sprint(rack.name, "-host", h)
				host := add(name, rack.name, numbered(name, "CUSTOM_PORT", "1-4"))
				host.traits = []string{computeNodeTrait}
				add(name+"-numa0", name, testInventory{class: "VCPU", total: 1 + rng.Int64N(4), maxUnit: 3})
				numa := add(name+"-numa1", name, testInventory{class: "VCPU", total: 1 + rng.Int64N(4)})
				[]*testProvider{site, host, numa}[sharedThrough].aggregates = []int{s}
			}
		}
		for i := range 2 {
			name := fmt.Sprint(site.name, "-subnet", i)
			pool := add(name, "", numbered(name, "IPV4_ADDRESS", fmt.Sprintf("10.%d.%d.1-10.%[1]d.%[2]d.6", s, i)))
			pool.traits, pool.aggregates = []string{sharingTrait}, []int{s}
		}
	}
	seats := add("seats", "", testInventory{class: "CUSTOM_LICENCE", total: 9, maxUnit: 3})
	seats.traits, seats.aggregates = []string{sharingTrait}, []int{0, 1}[rng.IntN(2):]
	return m
}

func (m *amendModel) initialState(t *testing.T) *tree.State {
	s := m.state(t).WithRules(tree.RulesNewest)
	for _, p := range m.world {
		for _, i := range p.inventories {
			if ranges := m.ranges[modelKey{p.name, i.class}]; ranges != "" {
				s = mustApply(t, s, tree.PutInventories{Provider: tree.ByName(p.name), Inventories: []tree.InventoryOf{inventoryOf(i.class, i.total, ranges)}})
			}
		}
	}
	return s
}

func (p *testProvider) shares() bool { return slices.Contains(p.traits, sharingTrait) }

func (p *testProvider) isHost() bool { return slices.Contains(p.traits, computeNodeTrait) }

// isInLine reports whether a is b, above it or below it.
func (m *amendModel) isInLine(a, b *testProvider) bool { return m.contains(a, b) || m.contains(b, a) }

// contains is a faster world.within. The name of each provider below a site begins with that of its parent.
func (m *amendModel) contains(top, p *testProvider) bool {
	if p.shares() || top.shares() {
		return p == top
	}
	return top.name == "world" || p == top || (len(p.name) > len(top.name) && p.name[:len(top.name)+1] == top.name+"-")
}

// serves reports whether a machine can use p.
func (m *amendModel) serves(p, machine *testProvider) bool {
	return m.isInLine(p, machine) || (p.shares() && slices.ContainsFunc(m.world, func(member *testProvider) bool {
		return member.aggregates != nil && m.isInLine(member, machine) && slices.ContainsFunc(member.aggregates, func(a int) bool { return slices.Contains(p.aggregates, a) })
	}))
}

// amending is an amendment of one claim in the model.
type amending struct {
	*amendModel
	who          tree.UUID
	kept, source modelClaim
	dropped      map[modelKey][]idset.ID
	from         *testProvider
	// hosts are the claim's, if it has several. The search is for home.
	hosts []*testProvider
	home  *testProvider
}

// room returns how much more of an inventory the claim can have.
func (a *amending) room(p *testProvider, class string) int64 {
	inventory, key := p.inventory(class), modelKey{p.name, class}
	if inventory == nil {
		return 0
	}
	free := inventory.total
	for who, claim := range a.claims {
		if who != a.who {
			free -= claim[key].amount
		}
	}
	return min(free, cmpOr(inventory.maxUnit, maxAmount)) - a.kept[key].amount
}

func (a *amending) isCordoned(p *testProvider) bool {
	return slices.ContainsFunc(a.world, func(top *testProvider) bool { return top.cordoned && a.contains(top, p) })
}

// canSupply reports whether a search may take from a provider, with the ids that it names.
func (a *amending) canSupply(p *testProvider, class string, ids []idset.ID) bool {
	key := modelKey{p.name, class}
	for _, id := range ids {
		if a.ranges[key] == "" || !a.ranges[key].Has(id) || slices.Contains(a.kept[key].ids, id) {
			return false
		}
		for who, claim := range a.claims {
			if who != a.who && slices.Contains(claim[key].ids, id) {
				return false
			}
		}
	}
	return a.room(p, class) > 0 && !a.isCordoned(p) && (a.from == nil || (!a.contains(a.from, p) && !a.joinsKept(p, class)))
}

func (a *amending) hostOf(p *testProvider) *testProvider {
	if i := slices.IndexFunc(a.world, func(host *testProvider) bool { return host.isHost() && a.contains(host, p) }); i >= 0 {
		return a.world[i]
	}
	return nil
}

// joinsKept reports whether the claim keeps a class on p, or on p's host if the move comes from outside that.
func (a *amending) joinsKept(p *testProvider, class string) bool {
	for key := range a.kept {
		if key.class != class {
			continue
		}
		host := a.hostOf(a.find(key.provider))
		if key.provider == p.name || (host != nil && a.contains(host, p) && !a.contains(host, a.from)) {
			return true
		}
	}
	return false
}

// findHosts sets hosts and home. If a host is left, the others don't matter. order has the claim's inventories.
func (a *amending) findHosts(order []modelKey) {
	var all, left []*testProvider
	for _, key := range order {
		host := a.hostOf(a.find(key.provider))
		if host != nil && a.source[key].amount > 0 {
			left = append(left, host)
		}
		if host != nil && a.source[key].amount+a.kept[key].amount > 0 && !slices.Contains(all, host) {
			all = append(all, host)
		}
	}
	switch {
	case len(all) < 2:
	case left != nil:
		a.home = left[0]
	default:
		a.hosts, a.home = all, all[0]
	}
}

// machines returns the hosts and pools that can use all that is kept.
func (a *amending) machines() (all []*testProvider) {
	for _, machine := range a.world {
		ok := (machine.isHost() || machine.shares()) && (a.from == nil || !a.contains(a.from, machine))
		for key := range a.kept {
			p := a.find(key.provider)
			isElsewhere := a.home != nil && !a.serves(p, a.home)
			ok = ok && (isElsewhere || a.serves(p, machine))
		}
		if ok {
			all = append(all, machine)
		}
	}
	return all
}

// fitsInPlace reports whether one of the claim's own providers has an amount.
func (a *amending) fitsInPlace(res Resource, ids []idset.ID) bool {
	for key := range a.kept {
		if p := a.find(key.provider); a.from == nil && a.canSupply(p, res.Class, ids) && a.room(p, res.Class) >= res.Amount {
			return true
		}
	}
	return false
}

func (a *amending) fitsOn(machine *testProvider, res Resource, ids []idset.ID) bool {
	var sum int64
	for _, p := range a.world {
		servesAll := !slices.ContainsFunc(a.hosts, func(host *testProvider) bool { return !a.serves(p, host) })
		if servesAll && a.canSupply(p, res.Class, ids) && a.serves(p, machine) {
			if !a.contains(machine, p) {
				sum = 0 // only the machine's own providers add up
			}
			if sum += a.room(p, res.Class); sum >= res.Amount {
				return true
			}
		}
	}
	return false
}

// drop applies a drop, and reports whether it is valid. order has the claim's inventories.
func (a *amending) drop(d Part, order []modelKey) bool {
	var matches []modelKey
	var total int64
	for _, key := range order {
		part := a.kept[key]
		isInProvider := d.Provider == "" || a.contains(a.find(d.Provider), a.find(key.provider))
		if part.amount > 0 && isInProvider && (d.Class == "" || d.Class == key.class) && (d.IDs == nil || slices.Contains(part.ids, d.IDs[0])) {
			matches, total = append(matches, key), total+part.amount
		}
	}
	if matches == nil || d.Amount > total || (d.IDs != nil && len(matches) > 1) {
		return false
	}
	for left := cmpOr(d.Amount+int64(len(d.IDs)), total); left > 0; left-- {
		key := matches[len(matches)-1]
		part := a.kept[key]
		if i := len(part.ids) - 1; i >= 0 {
			if d.IDs != nil {
				i = slices.Index(part.ids, d.IDs[0])
			}
			a.dropped[key], part.ids = append(a.dropped[key], part.ids[i]), withoutIndex(part.ids, i)
		}
		part.amount--
		a.kept[key] = part
		if part.amount == 0 {
			delete(a.kept, key)
			matches = matches[:len(matches)-1]
		}
	}
	return true
}

// leave sets aside what moves, and reports whether the move is valid.
func (a *amending) leave(move *Move) bool {
	a.from = a.find(move.From)
	if move.From == "" {
		var hosts, others []*testProvider
		for _, p := range a.world {
			for key := range a.kept {
				if own := a.find(key.provider); p.isHost() && a.contains(p, own) {
					hosts = append(hosts, p)
				} else if p == own && !p.shares() {
					others = append(others, p)
				}
			}
		}
		if hosts == nil {
			hosts = others
		}
		if hosts = slices.Compact(hosts); len(hosts) != 1 {
			return false
		}
		a.from = hosts[0]
	}
	for key, part := range a.kept {
		if a.contains(a.from, a.find(key.provider)) {
			a.source[key] = part
			delete(a.kept, key)
		}
	}
	return len(a.source) > 0
}

// decide applies all steps except the search. It returns what the search must find, and whether the amendment can succeed.
func (a *amending) decide(c *Choice, order []modelKey) (wanted Group, ok bool) {
	for _, d := range c.Amend.Drop {
		if !a.drop(d, order) {
			return wanted, false
		}
	}
	if c.Amend.Move != nil && !a.leave(c.Amend.Move) {
		return wanted, false
	}
	for _, more := range c.Amend.Add {
		p, key := a.find(more.Provider), modelKey{more.Provider, more.Class}
		picksID := a.ranges[key] != "" && a.kept[key].amount+more.Amount > a.claims[a.who][key].amount
		if a.room(p, more.Class) < more.Amount || (picksID && a.isCordoned(p)) || (a.from != nil && a.contains(a.from, p)) {
			return wanted, false
		}
		a.kept[key] = modelPart{a.kept[key].amount + more.Amount, a.kept[key].ids}
		order = append(slices.Clip(order), key)
	}
	a.findHosts(order)
	if len(c.Request.Groups) > 0 {
		wanted = c.Request.Groups[0]
	}
	moved := map[string]int64{}
	for key, part := range a.source {
		moved[key.class] += part.amount
	}
	if a.from != nil {
		if wanted, ok = a.withoutRepeated(wanted, moved); !ok {
			return wanted, false
		}
	}
	for class, amount := range moved {
		if !slices.ContainsFunc(wanted.Resources, func(res Resource) bool { return res.Class == class }) {
			wanted.Resources = append(slices.Clip(wanted.Resources), Resource{class, amount})
		}
	}
	searched := slices.DeleteFunc(slices.Clone(wanted.Resources), func(res Resource) bool { return a.fitsInPlace(res, wanted.IDs[res.Class]) })
	if len(searched) == 0 {
		return wanted, len(a.kept) > 0
	}
	return wanted, slices.ContainsFunc(a.machines(), func(machine *testProvider) bool {
		return !slices.ContainsFunc(searched, func(res Resource) bool { return !a.fitsOn(machine, res, wanted.IDs[res.Class]) })
	})
}

// withoutRepeated removes the amounts of a move that are the claim's totals of classes of which a part stays. It reports
// false if another amount of such a class differs from the moved part.
func (a *amending) withoutRepeated(g Group, moved map[string]int64) (Group, bool) {
	rest := Group{IDs: map[string][]idset.ID{}}
	for _, res := range g.Resources {
		var kept modelPart
		for key, part := range a.kept {
			if key.class == res.Class {
				kept = modelPart{kept.amount + part.amount, append(kept.ids, part.ids...)}
			}
		}
		ids := g.IDs[res.Class]
		switch {
		case kept.amount == 0 || res.Amount == moved[res.Class]:
			rest.Resources = append(rest.Resources, res)
			if ids != nil {
				rest.IDs[res.Class] = ids
			}
		case res.Amount != kept.amount+moved[res.Class], ids != nil && !slices.Contains(kept.ids, ids[0]):
			return rest, false
		}
	}
	return rest, true
}

// mayGetDroppedID reports whether the amendment drops an id of a class, and adds to that class.
func (a *amending) mayGetDroppedID(c *Choice, wanted Group) bool {
	for key := range a.dropped {
		isFound := slices.ContainsFunc(wanted.Resources, func(res Resource) bool { return res.Class == key.class })
		if isFound || slices.ContainsFunc(c.Amend.Add, func(p Part) bool { return p.Class == key.class }) {
			return true
		}
	}
	return false
}

// check returns what is wrong with the claim after an amendment.
func (a *amending) check(c *Choice, wanted Group, got modelClaim) error {
	want := maps.Clone(a.kept)
	if c.Amend.Move != nil && c.Amend.Move.KeepSource {
		maps.Copy(want, a.source)
	}
	for key, part := range want {
		// An id that is dropped and named again may keep its place.
		ids := slices.DeleteFunc(slices.Clone(got[key].ids), func(id idset.ID) bool { return slices.Contains(a.dropped[key], id) })
		if got[key].amount < part.amount || len(ids) < len(part.ids) || !slices.Equal(ids[:len(part.ids)], part.ids) {
			return fmt.Errorf("got %v of %v, want %v to stay, with its ids first", got[key], key, part)
		}
	}
	found, wantFound, machines, searched := map[string]int64{}, map[string]int64{}, a.machines(), false
	for _, res := range wanted.Resources {
		wantFound[res.Class] = res.Amount
	}
	named := maps.Clone(wanted.IDs)
	for key, part := range got {
		for _, id := range a.dropped[key] {
			if slices.Contains(part.ids, id) && !slices.Contains(wanted.IDs[key.class], id) {
				return fmt.Errorf("got the dropped id %s back", id)
			}
		}
		more, p := part.amount-want[key].amount, a.find(key.provider)
		if more == 0 {
			continue
		}
		found[key.class] += more
		if ids := named[key.class]; ids != nil && slices.Contains(part.ids, ids[0]) {
			delete(named, key.class)
		}
		if !a.canSupply(p, key.class, wanted.IDs[key.class]) {
			return fmt.Errorf("got %v, which a search must not take", key)
		}
		if a.fitsInPlace(Resource{key.class, wantFound[key.class]}, wanted.IDs[key.class]) {
			if !slices.ContainsFunc(slices.Collect(maps.Keys(a.kept)), func(k modelKey) bool { return k.provider == key.provider }) {
				return fmt.Errorf("got %v, want one of the claim's own providers", key)
			}
			continue
		}
		searched = true
		machines = slices.DeleteFunc(machines, func(machine *testProvider) bool { return !a.serves(p, machine) })
	}
	switch {
	case !maps.Equal(found, wantFound):
		return fmt.Errorf("got %v more, want %v", found, wantFound)
	case len(named) > 0:
		return fmt.Errorf("got none of the named ids %v", named)
	case searched && len(machines) == 0:
		return errors.New("no machine can use both what was kept and what was found")
	}
	return nil
}

func modelClaimOf(s *tree.State, who tree.UUID) (claim modelClaim, order []modelKey) {
	claim = modelClaim{}
	consumer, _ := s.FindConsumer(who)
	for j, a := range consumer.Allocations() {
		key := modelKey{a.Provider.Name(), a.Class}
		claim[key], order = modelPart{a.Amount, slices.Collect(consumer.IDs(j).All)}, append(order, key)
	}
	return claim, order
}

// randomAmendment returns an amendment of a claim with the given inventories.
func (m *amendModel) randomAmendment(rng *rand.Rand, who tree.UUID, order []modelKey) *Choice {
	c := amendment(who, Amendment{})
	own := func() modelKey { return order[rng.IntN(len(order))] }
	anyProvider := func() *testProvider { return m.world[rng.IntN(len(m.world))] }
	for rng.IntN(3) == 0 {
		key := own()
		drops := []Part{{Provider: key.provider}, {Class: key.class}, {Class: key.class, Amount: 1 + rng.Int64N(2)}, {Provider: anyProvider().name, Class: key.class}}
		for _, id := range m.claims[who][key].ids {
			drops = append(drops, Part{IDs: []idset.ID{id}})
		}
		c.Amend.Drop = append(c.Amend.Drop, drops[rng.IntN(len(drops))])
	}
	// The model does not know when a dropped id follows the claim to another pool, which a cordon allows.
	mayCarryID := func(p *testProvider) bool { return c.Amend.Drop != nil && (&amending{amendModel: m}).isCordoned(p) }
	if p := []*testProvider{m.find(own().provider), anyProvider()}[rng.IntN(2)]; rng.IntN(6) == 0 && p.inventories != nil && !mayCarryID(p) {
		c.Amend.Add = []Part{{Provider: p.name, Class: p.inventories[0].class, Amount: 1}}
	}
	if rng.IntN(3) == 0 {
		c.Amend.Move = &Move{KeepSource: rng.IntN(6) == 0, Forget: true}
		if p := m.find(own().provider); rng.IntN(4) == 0 && p.parent != "" {
			c.Amend.Move.From = []string{p.name, p.parent}[rng.IntN(2)]
		}
	}
	g := Group{IDs: map[string][]idset.ID{}}
	for _, class := range []string{"CUSTOM_LICENCE", "CUSTOM_PORT", "CUSTOM_WATT", "IPV4_ADDRESS", "VCPU"} {
		if rng.IntN(6) == 0 {
			g.Resources = append(g.Resources, Resource{class, 1 + rng.Int64N(2)})
			examples := map[string]string{"CUSTOM_PORT": fmt.Sprint(1 + rng.IntN(5)), "IPV4_ADDRESS": fmt.Sprintf("10.%d.%d.%d", rng.IntN(2), rng.IntN(2), 1+rng.IntN(6))}
			if id, err := idset.Parse(examples[class]); err == nil && rng.IntN(3) == 0 {
				g.IDs[class] = []idset.ID{id}
			}
		}
	}
	if g.Resources != nil {
		c.Request.Groups = []Group{g}
	}
	return c
}

// An amendment succeeds exactly if the model finds a way. It then changes what it was asked to, and nothing else.
// The model knows only sums. Shapes, conditions and the end of a migration are for TestClaimsKeepMeetingTheirQuestions.
func TestAmendmentsMatchModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	outcomes := map[string]int{}
	for range 10 {
		m := randomSites(rng)
		s := m.initialState(t)
		hosts := slices.DeleteFunc(slices.Clone(m.world), func(p *testProvider) bool { return !p.isHost() })
		for step := range 150 {
			who := tree.UUID{3, byte(rng.IntN(4))}
			if p := m.world[rng.IntN(len(m.world))]; rng.IntN(30) == 0 && !p.cordoned {
				s, p.cordoned = mustApply(t, s, tree.CordonProvider{Provider: tree.ByName(p.name), Reason: "a fan"}), true
			}
			if m.claims[who] == nil || rng.IntN(15) == 0 {
				cpu := tree.AllocationOf{Provider: tree.ByName(hosts[rng.IntN(len(hosts))].name + "-numa0"), Class: "VCPU", Amount: 1}
				next, _, err := s.Apply(2, tree.Txn{Ops: []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: who, Allocations: []tree.AllocationOf{cpu}}}}}}, nil)
				if err != nil {
					continue // the host is full
				}
				s = next
				m.claims[who], _ = modelClaimOf(s, who)
			}
			_, order := modelClaimOf(s, who)
			c := m.randomAmendment(rng, who, order)
			a := &amending{amendModel: m, who: who, kept: maps.Clone(m.claims[who]), source: modelClaim{}, dropped: map[modelKey][]idset.ID{}}
			wanted, possible := a.decide(c, order)
			_, next, err := Choose(s, 2, c)
			describe := func() string {
				return fmt.Sprintf("step %d: claim %v, amendment %+v, move %+v, find %+v", step, m.claims[who], c.Amend, c.Amend.Move, c.Request.Groups)
			}
			rejected, isRejected := errors.AsType[*tree.Error](err)
			noRoom, isNoRoom := errors.AsType[*NoRoom](err)
			switch {
			case isRejected && rejected.Code == tree.CodeInvalid && a.mayGetDroppedID(c, wanted):
			case (err == nil) != possible, err != nil && !isRejected && !isNoRoom:
				t.Fatalf("%s: got the error %v, want success = %t", describe(), err, possible)
			case isNoRoom:
				outcomes["no room"]++
				if e, err := Explain(noRoom.State, &noRoom.Request); err != nil || e.Found > 0 {
					t.Fatalf("%s: got the explanation %+v, %v; want one that finds nothing", describe(), e, err)
				}
			case isRejected:
				outcomes["rejected"]++
			default:
				got, _ := modelClaimOf(next, who)
				if err := a.check(c, wanted, got); err != nil {
					t.Fatalf("%s: the result is %v: %v", describe(), got, err)
				}
				outcomes[fmt.Sprintf("moved = %t, named = %t", c.Amend.Move != nil, len(wanted.IDs) > 0)]++
				if c.Amend.Move == nil || !c.Amend.Move.KeepSource {
					s, m.claims[who] = next, got
				}
			}
			for other, want := range m.claims {
				if got, _ := modelClaimOf(s, other); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("%s: got %v for another claim, want %v", describe(), got, want)
				}
			}
		}
	}
	if len(outcomes) < 6 {
		t.Errorf("got only the outcomes %v, want all six kinds", outcomes)
	}
}
