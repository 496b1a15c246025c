package applycmd

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/transport/wire"
)

// plan is a change and, if it is too large for one transaction, its division into steps.
//
// The trunk goes first. It has the few providers whose subtrees do not fit in a step, such as the
// root of a site. Each subtree below the trunk goes into one step as a whole, together with the
// subtrees that it depends on. A machine is never part of the trunk, so it is never cut. Thus a step
// needs nothing from earlier steps but the trunk, and the cluster can check it beforehand.
type plan struct {
	farm      *Farm
	all       wire.Txn // without the additions
	additions []*addition
	steps     []step // nil if all fits in one transaction
	trunk     step
	// removedLast has the providers that can be removed only after other steps have emptied them.
	removedLast map[string]bool
}

// step is part of a plan, as indexes into its transaction.
type step struct {
	// definitions are the operations that create the classes, traits and aggregates that ops use.
	// They are idempotent, and repeated in every step that needs them.
	definitions        []int
	ops, preconditions []int
	additions          []*addition // they follow ops
	size               size
}

// size is an upper estimate of what a transaction counts against the cluster's limits.
type size struct{ ops, bytes int }

// stepLimit leaves some of the 2 MiB of a packed change for its header.
var stepLimit = size{wire.OpsPerTxnMax, 2<<20 - 16<<10}

func (a size) plus(b size) size        { return size{a.ops + b.ops, a.bytes + b.bytes} }
func (a size) exceeds(limit size) bool { return a.ops > limit.ops || a.bytes > limit.bytes }

func (s *step) add(other *step) {
	s.definitions = append(s.definitions, other.definitions...)
	s.ops, s.preconditions = append(s.ops, other.ops...), append(s.preconditions, other.preconditions...)
	s.additions = append(s.additions, other.additions...)
	s.size = s.size.plus(other.size)
}

// isEmpty reports whether p changes nothing.
func (p *plan) isEmpty() bool { return len(p.all.Ops) == 0 && len(p.additions) == 0 }

// txn returns the transaction for s.
func (p *plan) txn(s *step) wire.Txn {
	txn := wire.Txn{Ops: make([]wire.Op, 0, len(s.definitions)+len(s.ops))}
	for _, i := range slices.Concat(s.definitions, s.ops) {
		txn.Ops = append(txn.Ops, p.all.Ops[i])
	}
	for _, i := range s.preconditions {
		txn.Preconditions = append(txn.Preconditions, p.all.Preconditions[i])
	}
	for _, a := range s.additions {
		txn.Ops = append(txn.Ops, a.ops()...)
		txn.Preconditions = append(txn.Preconditions, wire.Precondition{ProviderAbsent: &a.id}, wire.Precondition{ProviderAbsent: &a.name})
	}
	return txn
}

// planNode is a provider that the change touches, or an ancestor of one.
type planNode struct {
	id        string
	parent    *planNode // after the change; for a removed provider, before it
	group     *planNode // union-find link to a provider that must be in the same step
	step      *step     // on the representative of a group: the group's operations
	subtree   size
	inMachine bool // it or an ancestor is marked as a machine
	inTrunk   bool
}

func (n *planNode) representative() *planNode {
	for n.group != nil {
		if n.group.group != nil {
			n.group = n.group.group
		}
		n = n.group
	}
	return n
}

func join(a, b *planNode) {
	if a, b = a.representative(), b.representative(); a != b {
		b.group = a
	}
}

// planner divides a plan into steps.
type planner struct {
	*plan
	limit       size
	nodes       map[string]*planNode
	trunkNode   planNode       // represents the trunk's group
	definitions map[string]int // the operation that defines each class, trait and aggregate
	guardBytes  map[int]int    // for the first operation on each provider, the size of its preconditions
}

// newPlan divides all and additions into steps of at most limit, if necessary.
func (f *Farm) newPlan(all wire.Txn, additions []*addition, limit size) (*plan, error) {
	p := &planner{plan: &plan{farm: f, all: all, additions: additions, removedLast: map[string]bool{}}, limit: limit, nodes: map[string]*planNode{}, definitions: map[string]int{}}
	p.measureGuards()
	var total size
	for i := range all.Ops {
		total = total.plus(sizeOf(&all.Ops[i])).plus(size{bytes: p.guardBytes[i]})
		if key := definedBy(&all.Ops[i]); key != "" && i >= len(f.aggregateRenames) {
			p.definitions[key] = i
		}
	}
	if err := p.checkLookalikes(); err != nil {
		return nil, err
	}
	if len(additions) == 0 && !total.exceeds(limit) {
		return p.plan, nil
	}
	for _, a := range additions {
		p.addNode(a.id, a.parent, isMachine(a.traits))
	}
	p.groupSubtrees()
	p.groupDependencies()
	p.groupPools()
	return p.plan, p.fillSteps()
}

// measureGuards sets p.guardBytes.
func (p *planner) measureGuards() {
	byProvider := map[string]int{}
	for _, c := range p.all.Preconditions {
		if c.ProviderHas != nil {
			byProvider[c.ProviderHas.Provider] += guardBytes(c.ProviderHas)
		}
	}
	p.guardBytes = make(map[int]int, len(byProvider))
	for i := range p.all.Ops {
		if id := providerOf(&p.all.Ops[i]); byProvider[id] > 0 {
			p.guardBytes[i] = byProvider[id]
			delete(byProvider, id)
		}
	}
}

// node returns the node for a provider's UUID, or nil for "".
func (p *planner) node(id string) *planNode {
	if n := p.nodes[id]; n != nil || id == "" {
		return n
	}
	parent, machine := p.farm.removed[id].parent, p.farm.removed[id].isMachine
	if d, err := p.farm.tree.Data(id); err == nil {
		parent, machine = d.Parent, isMachine(d.Traits)
	}
	return p.addNode(id, parent, machine)
}

func (p *planner) addNode(id, parent string, machine bool) *planNode {
	n := &planNode{id: id, parent: p.node(parent)}
	belowMachine := n.parent != nil && n.parent.inMachine
	n.inMachine = machine || belowMachine
	p.nodes[id] = n
	return n
}

// stepOf returns a step with only operation i and the definitions that it needs.
func (p *planner) stepOf(i int) step {
	s := step{ops: []int{i}, size: size{bytes: p.guardBytes[i]}}
	p.account(&s, &p.all.Ops[i])
	return s
}

// stepOfAddition is like stepOf for all operations of a.
func (p *planner) stepOfAddition(a *addition) step {
	s, ops := step{additions: []*addition{a}}, a.ops()
	for i := range ops {
		p.account(&s, &ops[i])
	}
	return s
}

// account adds to s the size of o, and the definitions that o needs.
func (p *planner) account(s *step, o *wire.Op) {
	s.size = s.size.plus(sizeOf(o))
	for _, key := range usedBy(o) {
		if d, isNew := p.definitions[key]; isNew {
			s.definitions, s.size = append(s.definitions, d), s.size.plus(sizeOf(&p.all.Ops[d]))
		}
	}
}

// groupSubtrees finds the trunk, and makes a group of each subtree below it.
func (p *planner) groupSubtrees() {
	grow := func(id string, own size) {
		for n := p.node(id); n != nil; n = n.parent {
			n.subtree = n.subtree.plus(own)
		}
	}
	for i := range p.all.Ops {
		grow(providerOf(&p.all.Ops[i]), p.stepOf(i).size)
	}
	for _, a := range p.additions {
		grow(a.id, p.stepOfAddition(a).size)
	}
	maxSubtree := size{p.limit.ops / 2, p.limit.bytes / 2} // leave room for the trunk and for dependencies
	for _, n := range p.nodes {
		n.inTrunk = !n.inMachine && n.subtree.exceeds(maxSubtree)
	}
	for id, n := range p.nodes {
		if n.inTrunk {
			join(&p.trunkNode, n)
			if _, removed := p.farm.removed[id]; removed {
				p.removedLast[id] = true
			}
		} else if n.parent != nil && !n.parent.inTrunk {
			join(n.parent, n)
		}
	}
}

// groupDependencies joins the groups that a moved device or a reused name connects.
func (p *planner) groupDependencies() {
	for _, spec := range p.farm.Providers {
		n, from := p.nodes[spec.id], p.node(spec.oldParent)
		if n == nil || from == nil || from == n.parent {
			continue
		}
		if from.inMachine {
			machine := from
			for machine.parent != nil && machine.parent.inMachine {
				machine = machine.parent
			}
			join(machine, n)
			continue
		}
		for ; from != nil && p.farm.removed[from.id].name != ""; from = from.parent {
			p.removedLast[from.id] = true
		}
	}
	holders := map[string]*planNode{} // renamed and removed providers, by their old name
	for i := range p.all.Ops {
		if o := &p.all.Ops[i]; o.RemoveProvider != nil || o.RenameProvider != nil {
			id := providerOf(o)
			holders[confusable.NormalizeName(cmp.Or(p.farm.oldNames[id], p.farm.removed[id].name))] = p.nodes[id]
		}
	}
	for id, name := range p.newNames {
		if holder := holders[confusable.NormalizeName(name)]; holder != nil {
			join(holder, p.nodes[id])
		}
	}
}

// collectGroups distributes the operations and preconditions. It returns the groups in the order in
// which they must be made, without the trunk.
func (p *planner) collectGroups() []*step {
	var groups, last []*step
	p.trunkNode.representative().step = &p.trunk
	groupOf := func(id string) *step {
		group := p.nodes[id].representative()
		if group.step == nil {
			group.step = &step{}
			groups = append(groups, group.step)
		}
		return group.step
	}
	// A provider's preconditions go with its first operation, which changes what they check. They
	// name it by UUID or, if it must be absent, by its new name.
	byRef, byNewName := map[string]*step{}, map[string]*step{}
	for i := range p.all.Ops {
		o := &p.all.Ops[i]
		if i < len(p.farm.aggregateRenames) { // they come first, and no other operation needs them
			p.trunk.add(new(p.stepOf(i)))
		}
		id := providerOf(o)
		if id == "" {
			continue
		}
		own, target := p.stepOf(i), groupOf(id)
		if o.RemoveProvider != nil && p.removedLast[id] {
			target = &step{}
			last = append(last, target)
		}
		target.add(&own)
		if byRef[id] == nil {
			byRef[id] = target
		}
		if o.CreateProvider != nil {
			byNewName[o.CreateProvider.Name] = target
		}
	}
	for _, a := range p.additions {
		own := p.stepOfAddition(a)
		groupOf(a.id).add(&own)
	}
	for i, c := range p.all.Preconditions {
		var target *step
		switch {
		case c.ProviderHas != nil:
			target = byRef[c.ProviderHas.Provider]
		case c.ProviderParent != nil:
			target = byRef[c.ProviderParent.Provider]
		case c.ProviderAbsent != nil:
			target = cmp.Or(byRef[*c.ProviderAbsent], byNewName[*c.ProviderAbsent])
		}
		target.preconditions = append(target.preconditions, i)
	}
	return append(groups, last...)
}

// fillSteps packs the groups into steps.
func (p *planner) fillSteps() error {
	groups := p.collectGroups()
	if p.trunk.size.exceeds(p.limit) {
		return p.tooLargeError(&p.trunk)
	}
	p.trunk.definitions = slices.Compact(slices.Sorted(slices.Values(p.trunk.definitions)))
	p.steps = []step{{}}
	p.steps[0].add(&p.trunk)
	for _, group := range groups {
		if p.trunk.size.plus(group.size).exceeds(p.limit) {
			return p.tooLargeError(group)
		}
		if p.steps[len(p.steps)-1].size.plus(group.size).exceeds(p.limit) {
			p.steps = append(p.steps, step{size: p.trunk.size}) // its check repeats the trunk
		}
		p.steps[len(p.steps)-1].add(group)
	}
	for i := range p.steps {
		s := &p.steps[i]
		s.definitions = slices.Compact(slices.Sorted(slices.Values(s.definitions)))
	}
	return nil
}

func (p *planner) tooLargeError(group *step) error {
	if err := p.checkNewPools(); err != nil {
		return err
	}
	var name string
	if len(group.ops) > 0 {
		id := providerOf(&p.all.Ops[group.ops[0]])
		name = cmp.Or(p.farm.removed[id].name, p.farm.nameOf(id))
	} else {
		name = group.additions[0].name
	}
	return cmdutil.Usagef("the changes to %q and the providers connected with it must be made together, but are too large for one transaction (%d operations or 2 MiB): "+
		"first apply some of them from a smaller file, without --prune. Nothing was changed", name, p.limit.ops)
}
