package tree

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// execute applies an operation to the model and returns the rejection code, or 0. After a rejection the
// model must be discarded.
func (m *model) execute(op Op) Code {
	switch o := op.(type) {
	case CreateProvider:
		return m.create(o)
	case RemoveProvider:
		return m.remove(o)
	case RenameProvider:
		return m.rename(o)
	case MoveProvider:
		return m.move(o)
	case Populate:
		return m.populate(o.Providers)
	case SetInventories:
		return m.withProvider(o.Provider, func(p *modelProvider) Code { return m.setInventories(p, o.Inventories) })
	case PutInventories:
		return m.withProvider(o.Provider, func(p *modelProvider) Code { return m.putInventories(p, o) })
	case RemoveInventories:
		return m.withProvider(o.Provider, func(p *modelProvider) Code { return m.removeInventories(p, o.Classes) })
	case ChangeTraits:
		return m.withProvider(o.Provider, func(p *modelProvider) Code { return m.changeTraits(p, o.Mode, o.Traits) })
	case ChangeAggregates:
		return m.withProvider(o.Provider, func(p *modelProvider) Code {
			code := m.changeAggregates(p, o.Mode, o.Aggregates)
			if !o.KeepGeneration {
				p.generation++
			}
			p.updated = m.at
			return code
		})
	case ChangeResources:
		return m.withProvider(o.Provider, func(p *modelProvider) Code { return m.changeDevices(p, o.Mode, o.Devices) })
	case Claim:
		if len(o.Consumers) == 0 {
			return CodeInvalid
		}
		code := m.claimWithin(o.Consumers)
		for _, c := range o.Consumers {
			if h, ok := m.ends[c.Consumer]; ok {
				h.Fence, h.Revision = m.revision+1, m.revision+1
				m.ends[c.Consumer] = h
			}
		}
		return code
	case AddUser, FoundUsers, UpdateUser, SetUserToken, AddUserToken, SetOperator, RemoveUser:
		return m.changeUser(o)
	case AdoptClaims:
		return m.adopt(o)
	case SetDetails:
		return m.setDetails(o)
	case SetUserLimit:
		return m.setUserLimit(o)
	case SetLimit:
		return m.setLimit(o)
	case Release:
		return m.release(o.Consumers)
	case Reshape:
		return m.reshape(o)
	case CreateResourceClass:
		return createTerm(m.classes, o.Class)
	case CreateTrait:
		return createTerm(m.traits, o.Trait)
	case RenameResourceClass:
		return m.renameClass(o)
	case RemoveResourceClass:
		for l := range m.userLimits {
			if l.class == o.Class && strings.HasPrefix(o.Class, customPrefix) {
				return CodeClassInUse
			}
		}
		for l := range m.limits {
			if l.class == o.Class && strings.HasPrefix(o.Class, customPrefix) {
				return CodeClassInUse
			}
		}
		return removeTerm(m.classes, o.Class, CodeClassNotFound, CodeClassInUse, func(p *modelProvider) bool {
			_, ok := p.inventories[o.Class]
			return ok || slices.ContainsFunc(slices.Collect(maps.Keys(p.devices)), func(d modelDevice) bool { return d.class == o.Class })
		}, m)
	case RemoveTrait:
		return removeTerm(m.traits, o.Trait, CodeTraitNotFound, CodeTraitInUse, func(p *modelProvider) bool { return p.traits[o.Trait] }, m)
	case RaiseGenerations:
		return m.raise(o)
	case SetName:
		return m.setName(o)
	case AddStandardNames:
		return m.addStandard(o)
	case CordonProvider:
		return m.withProvider(o.Provider, func(p *modelProvider) Code { return m.cordon(p, o) })
	case UncordonProvider:
		return m.withProvider(o.Provider, func(p *modelProvider) Code {
			if p.cordon != nil {
				p.cordon, p.updated = nil, m.at
			}
			return 0
		})
	case SetHold:
		return m.setHold(o)
	case SetHoldTerms:
		return m.setHoldTerms(o)
	case EndHolds:
		return m.endHolds(o)
	case Resume:
		return m.resume(o.Consumer)
	case SetLastSeen: // it affects only GPU time
		if slices.ContainsFunc(o.Claims, func(s LastSeen) bool { return s.At <= 0 }) {
			return CodeInvalid
		}
		return 0
	case SetUnclaimed: // it affects no other operation
		return m.withProvider(o.Host, func(*modelProvider) Code { return 0 })
	case SetHeartbeats:
		for _, p := range o.Heartbeats {
			switch {
			case m.providers[p.Provider] == nil || p.Every > 86400 || p.SilentSince < 0:
			case p.Every == 0:
				delete(m.heartbeats, p.Provider)
			default:
				m.heartbeats[p.Provider] = p.Heartbeat
			}
		}
		return 0
	}
	panic("the model does not know " + op.Kind())
}

func (m *model) cordon(p *modelProvider, o CordonProvider) Code {
	for q := p; q != nil; q = m.providers[q.parent] {
		for trait := range q.traits {
			if o.Since == 0 && (trait == "OWNER_NOVA" || strings.HasPrefix(trait, "COMPUTE_") && trait != "COMPUTE_NODE") {
				return CodeManagedByNova
			}
		}
	}
	if p.cordon != nil && (o.Reason == "" || p.cordon.Reason == o.Reason) {
		return 0
	}
	p.cordon, p.updated = &Cordon{o.By, cmp.Or(o.Since, m.at), o.Reason}, m.at
	return 0
}

func (m *model) setHold(o SetHold) Code {
	lasts, leased := o.For != 0, o.Lease != 0
	if o.Consumer.IsZero() || lasts && leased && m.rules < RulesLeaseWithEnd || lasts && (o.For < second || o.For > maxHold) || leased && (o.Lease < 5 || o.Lease > 600) {
		return CodeInvalid
	}
	if m.consumers[o.Consumer] == nil {
		return CodeConsumerNotFound
	}
	if !lasts && !leased {
		delete(m.ends, o.Consumer)
		return 0
	}
	if _, ended := m.base.ends[o.Consumer]; m.base.consumers[o.Consumer] != nil && !ended {
		return CodeClaimWithoutEnd
	}
	h := Hold{Lease: o.Lease, Fence: m.revision + 1, Revision: m.revision + 1}
	if lasts {
		h.Until = m.at + Time(o.For)
	}
	if old, ok := m.ends[o.Consumer]; ok {
		h.Fence, h.HoldTerms = old.Fence, old.HoldTerms
	}
	m.ends[o.Consumer] = h
	return 0
}

func (m *model) setHoldTerms(o SetHoldTerms) Code {
	h, ends := m.ends[o.Consumer]
	if o.Grace > maxHold/second {
		return CodeInvalid
	}
	if !ends {
		return CodeConsumerNotFound
	}
	h.HoldTerms = o.HoldTerms
	m.ends[o.Consumer] = h
	return 0
}

func (m *model) endHolds(o EndHolds) Code {
	for _, e := range o.Holds {
		if h, ok := m.ends[e.Consumer]; ok && h.Revision == e.Revision && (h.Lease != 0 || h.Until <= m.at) {
			expired := modelExpired{*m.consumers[e.Consumer], h, m.names[OfConsumer][e.Consumer]}
			m.release([]UUID{e.Consumer})
			if h.Lease != 0 && m.rules >= RulesExpiredClaims {
				m.expired[e.Consumer] = expired
			}
			delete(m.ends, e.Consumer)
		}
	}
	return 0
}

func (m *model) setName(o SetName) Code {
	if o.UUID.IsZero() {
		return CodeInvalid
	}
	if o.Of == OfConsumer && m.consumers[o.UUID] == nil {
		return CodeConsumerNotFound
	}
	names := m.names[o.Of]
	for uuid, name := range names {
		if o.Name != "" && name == o.Name && uuid != o.UUID {
			return CodeDuplicateName
		}
	}
	if names[o.UUID] = o.Name; o.Name == "" {
		delete(names, o.UUID)
	}
	return 0
}

func (m *model) addStandard(o AddStandardNames) Code {
	all := slices.Concat(o.Classes, o.Traits)
	if len(all) == 0 || slices.ContainsFunc(all, func(name string) bool {
		return name == "" || strings.HasPrefix(name, "CUSTOM_") || strings.ToUpper(name) != name
	}) {
		return CodeInvalid
	}
	for _, name := range o.Classes {
		m.classes[name] = true
	}
	for _, name := range o.Traits {
		m.traits[name] = true
	}
	return 0
}

func (m *model) raise(o RaiseGenerations) Code {
	if len(o.Providers)+len(o.Consumers) == 0 {
		return CodeInvalid
	}
	for _, list := range [][]Generation{o.Providers, o.Consumers} {
		once := map[UUID]bool{{}: true}
		for _, g := range list {
			if once[g.UUID] || int64(g.Generation) < 0 {
				return CodeInvalid
			}
			once[g.UUID] = true
		}
	}
	for _, g := range o.Providers {
		p := m.providers[g.UUID]
		if p == nil {
			return CodeProviderNotFound
		}
		if p.generation < g.Generation {
			p.generation, p.updated = g.Generation, m.at
		}
	}
	for _, g := range o.Consumers {
		k := m.consumers[g.UUID]
		if k == nil {
			return CodeConsumerNotFound
		}
		if k.generation < g.Generation {
			k.generation, k.updated = g.Generation, m.at
		}
	}
	return 0
}

func (m *model) withProvider(r Ref, f func(*modelProvider) Code) Code {
	if r.IsZero() {
		return CodeInvalid
	}
	p := m.find(r)
	if p == nil {
		return CodeProviderNotFound
	}
	return f(p)
}

func (m *model) add(uuid UUID, name string, parent UUID) {
	m.providers[uuid] = &modelProvider{
		uuid: uuid, parent: parent, name: name, number: m.next, created: m.at, updated: m.at,
		inventories: map[string]Inventory{}, traits: map[string]bool{}, aggregates: map[UUID]bool{}, devices: map[modelDevice]string{},
	}
	m.next++
}

func (m *model) create(o CreateProvider) Code {
	parent := m.find(o.Parent)
	switch {
	case parent == nil && !o.Parent.IsZero():
		return CodeProviderNotFound
	case o.UUID.IsZero() || o.Name == "":
		return CodeInvalid
	case m.providers[o.UUID] != nil:
		return CodeProviderExists
	case m.named(o.Name) != nil:
		return CodeDuplicateName
	case parent == nil:
		parent = &modelProvider{}
	}
	m.add(o.UUID, o.Name, parent.uuid)
	return 0
}

func (m *model) remove(o RemoveProvider) Code {
	return m.withProvider(o.Provider, func(top *modelProvider) Code {
		var gone []*modelProvider
		for _, p := range m.providers {
			if m.inSubtree(p, top.uuid) {
				gone = append(gone, p)
			}
		}
		if len(gone) > 1 && !o.Subtree {
			return CodeProviderHasChild
		}
		for _, p := range gone {
			if m.used(p.uuid, "") > 0 {
				return CodeProviderInUse
			}
			delete(m.providers, p.uuid)
		}
		return 0
	})
}

func (m *model) rename(o RenameProvider) Code {
	return m.withProvider(o.Provider, func(p *modelProvider) Code {
		switch {
		case o.NewName == "":
			return CodeInvalid
		case p.name == o.NewName:
			return 0
		case m.named(o.NewName) != nil:
			return CodeDuplicateName
		}
		p.name, p.updated = o.NewName, m.at
		return 0
	})
}

func (m *model) move(o MoveProvider) Code {
	return m.withProvider(o.Provider, func(p *modelProvider) Code {
		parent := m.find(o.Parent)
		switch {
		case o.Parent.IsZero():
			parent = &modelProvider{}
		case parent == nil:
			return CodeProviderNotFound
		case m.inSubtree(parent, p.uuid):
			return CodeLoop
		}
		if p.parent != parent.uuid {
			before := m.roots()
			p.parent, p.updated = parent.uuid, m.at
			m.markRerooted(before)
		}
		return 0
	})
}

// inventories validates an operation's inventories.
func (m *model) inventories(given []InventoryOf) (map[string]Inventory, Code) {
	all := map[string]Inventory{}
	for _, g := range given {
		switch r := g.Ratio.Float64(); {
		case !m.classes[g.Class]:
			return nil, CodeClassNotFound
		case g.Total < 1 || g.Reserved < 0 || g.Reserved > g.Total || g.MinUnit < 1 || g.MaxUnit < 1 || g.StepSize < 1 || !(r >= 0):
			return nil, CodeInvalid
		}
		all[g.Class] = g.Inventory
	}
	if len(all) < len(given) {
		return nil, CodeInvalid
	}
	return all, 0
}

func (m *model) setInventories(p *modelProvider, given []InventoryOf) Code {
	all, code := m.inventories(given)
	if code != 0 {
		return code
	}
	return m.replaceInventories(p, all)
}

// replaceInventories replaces all inventories and increments the generation.
func (m *model) replaceInventories(p *modelProvider, all map[string]Inventory) Code {
	for class := range p.inventories {
		if _, ok := all[class]; !ok && m.used(p.uuid, class) > 0 {
			return CodeInventoryInUse
		}
	}
	p.inventories, p.updated = all, m.at
	p.generation++
	return 0
}

func (m *model) putInventories(p *modelProvider, o PutInventories) Code {
	given, code := m.inventories(o.Inventories)
	if code != 0 {
		return code
	}
	if len(given) == 0 {
		return CodeInvalid
	}
	all := maps.Clone(p.inventories)
	for class, g := range given {
		_, had := all[class]
		if had && o.Mode == AddOnly {
			return CodeInventoryExists
		}
		if !had && o.Mode == UpdateOnly {
			return CodeInventoryNotFound
		}
		all[class] = g
	}
	return m.replaceInventories(p, all)
}

func (m *model) removeInventories(p *modelProvider, classes []string) Code {
	if len(classes) == 0 {
		return CodeInvalid
	}
	all := maps.Clone(p.inventories)
	for _, class := range classes {
		if !m.classes[class] {
			return CodeClassNotFound
		}
		if _, ok := all[class]; !ok {
			return CodeInventoryNotFound
		}
		delete(all, class)
	}
	return m.replaceInventories(p, all)
}

func change[K comparable](mode ChangeMode, have map[K]bool, given []K) map[K]bool {
	all := maps.Clone(have)
	if mode == Set {
		all = map[K]bool{}
	}
	for _, g := range given {
		if mode == Remove {
			delete(all, g)
		} else {
			all[g] = true
		}
	}
	return all
}

func (m *model) changeTraits(p *modelProvider, mode ChangeMode, given []string) Code {
	for _, name := range given {
		if !m.traits[name] {
			return CodeTraitNotFound
		}
	}
	if all := change(mode, p.traits, given); !maps.Equal(all, p.traits) {
		p.traits, p.updated = all, m.at
		p.generation++
	}
	return 0
}

func (m *model) changeAggregates(p *modelProvider, mode ChangeMode, given []UUID) Code {
	if slices.Contains(given, UUID{}) {
		return CodeInvalid
	}
	p.aggregates = change(mode, p.aggregates, given)
	return 0
}

func (m *model) changeDevices(p *modelProvider, mode ChangeMode, given []Device) Code {
	list := map[modelDevice]string{}
	for _, g := range given {
		if !m.classes[g.Class] {
			return CodeClassNotFound
		}
		if g.Identifier == "" {
			return CodeInvalid
		}
		list[modelDevice{g.Class, g.Identifier}] = g.Metadata
	}
	if len(list) < len(given) {
		return CodeInvalid
	}
	all := maps.Clone(p.devices)
	if mode == Set {
		all = map[modelDevice]string{}
	}
	for d, metadata := range list {
		if mode == Remove {
			delete(all, d)
		} else {
			all[d] = metadata
		}
	}
	if !maps.Equal(all, p.devices) {
		p.devices, p.updated = all, m.at
		p.generation++
	}
	return 0
}

func createTerm(terms map[string]bool, name string) Code {
	if !terms[name] && !strings.HasPrefix(name, customPrefix) {
		return CodeInvalid
	}
	terms[name] = true
	return 0
}

func removeTerm(terms map[string]bool, name string, missing, inUse Code, uses func(*modelProvider) bool, m *model) Code {
	if !terms[name] {
		return missing
	}
	if !strings.HasPrefix(name, customPrefix) {
		return CodeInvalid
	}
	for _, p := range m.providers {
		if uses(p) {
			return inUse
		}
	}
	delete(terms, name)
	return 0
}

func (m *model) renameClass(o RenameResourceClass) Code {
	switch {
	case !m.classes[o.Class]:
		return CodeClassNotFound
	case !strings.HasPrefix(o.Class, customPrefix) || !strings.HasPrefix(o.NewName, customPrefix):
		return CodeInvalid
	case m.classes[o.NewName]:
		return CodeClassExists
	}
	delete(m.classes, o.Class)
	m.classes[o.NewName] = true
	for _, p := range m.providers {
		if i, ok := p.inventories[o.Class]; ok {
			delete(p.inventories, o.Class)
			p.inventories[o.NewName] = i
		}
		for d, metadata := range maps.Clone(p.devices) {
			if d.class == o.Class {
				delete(p.devices, d)
				p.devices[modelDevice{o.NewName, d.identifier}] = metadata
			}
		}
	}
	for l, amount := range maps.Clone(m.userLimits) {
		if l.class == o.Class {
			delete(m.userLimits, l)
			m.userLimits[modelUserLimit{l.user, o.NewName}] = amount
		}
	}
	for l, amount := range maps.Clone(m.limits) {
		if l.class == o.Class {
			delete(m.limits, l)
			m.limits[modelLimit{l.project, o.NewName}] = amount
		}
	}
	for _, k := range m.consumers {
		for i := range k.allocations {
			if k.allocations[i].class == o.Class {
				k.allocations[i].class = o.NewName
			}
		}
	}
	return 0
}
