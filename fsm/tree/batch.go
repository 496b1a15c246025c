package tree

import "fmt"

// Batch applies transactions one after the other, each to what those before it
// left, and hands out one state after the last. Each is all or nothing by
// itself, as with State.Apply.
//
// Nobody sees the states in between, so a transaction need not start from
// copies of its own, if it makes its first change only after it can no longer
// be refused: those of one claim or one release. Such transactions share the
// copies of the tables, which is most of what a short transaction costs.
//
// A Batch is for one goroutine. The state that it began with stays as it is.
type Batch struct {
	draft    // of the transactions that share it, one after the other
	revision uint64
	next     *State // has the draft's tables
	// whole is the state after the last transaction that did not share the draft.
	whole *State
	names *State // of the draft, for what is Touched; see nameState
	last  *Touched
	// lasts is set where the state that it leads to takes the place of the one before.
	lasts bool
	// unnamed is set where a release took a name away.
	unnamed bool
	// callers are the OwnHolds preconditions of the current transaction.
	callers []Precondition
}

// namesAge is for how many revisions of claims and releases a state of names serves.
const namesAge = 1 << 12

// nameState is a state that knows what things are called and where they hang, which claims
// and releases leave alone, and nothing of consumers. What is Touched refers to it and is
// kept for a while: were it to whole states, all that claims have replaced since would
// stay in memory. Many states have one, so that they keep little of each other.
func (s *State) nameState() *State {
	if s.names != nil && s.revision-s.names.revision < namesAge {
		return s.names
	}
	n := &State{tables: s.tables, revision: s.revision}
	n.dropConsumers()
	return n
}

// Batch begins a batch on the state.
func (s *State) Batch() *Batch {
	next := &State{tables: s.tables}
	return &Batch{draft: draft{tables: &next.tables, Memory: &Memory{}}, next: next, whole: s, names: s.nameState(), revision: s.revision}
}

// Next begins the batch that the state's own history goes on with: what it leads to takes
// the place of s. Whoever only tries something begins a Batch, which does the same and
// costs more. The memory is the batch's until it ends.
func (s *State) Next(m *Memory) *Batch {
	b := s.Batch()
	b.lasts, b.Memory = true, m.forBatch()
	return b
}

// Revision counts the transactions that led to the state so far.
func (b *Batch) Revision() uint64 { return b.revision }

// State ends the batch, which must not be used any more, and returns the state that it led to.
func (b *Batch) State() *State {
	if b.revision == b.whole.revision {
		return b.whole
	}
	b.next.revision = b.revision
	if !b.unnamed {
		b.next.names = b.names
	}
	b.next.disown()
	return b.next
}

// Touched is what the last transaction changed, nil where it was refused.
func (b *Batch) Touched() *Touched { return b.last }

// Apply executes the transaction at the given time. The error is a *Error and
// leaves everything as it was. It panics where an operation that has to check
// first is refused too late: what it has changed by then can't be undone.
func (b *Batch) Apply(at Time, txn Txn, hook StepHook) (Effect, error) {
	b.last, b.looked, b.beyond, b.callers = nil, b.looked[:0], false, nil
	if err := b.checkPreconditions(txn.Preconditions); err != nil {
		return Effect{}, err
	}
	if len(txn.Ops) == 0 {
		return Effect{}, invalid("ops", "a transaction needs at least one operation")
	}
	if hook == nil && b.callers == nil && len(txn.Ops) == 1 && checksFirst(txn.Ops[0]) {
		return b.applyShared(at, txn.Ops[0])
	}
	b.disown() // what the draft changes, it copies; b keeps what was there
	next := &State{tables: *b.tables}
	d := &draft{tables: &next.tables, was: b.tables, revisionNext: b.revision + 1, at: at, hook: hook, beyond: b.beyond, Memory: &Memory{}}
	for i, op := range txn.Ops {
		d.op = i
		if err := op.apply(d); err != nil {
			return Effect{}, located(err, i)
		}
	}
	for i := range b.callers {
		if err := d.checkOwnHolds(&b.callers[i]); err != nil {
			return Effect{}, err
		}
	}
	b.next, b.tables = next, &next.tables
	b.disown() // for the names to stay
	b.revision++
	was := b.names
	b.whole = &State{tables: next.tables, revision: b.revision}
	b.names = b.whole.nameState()
	b.whole.names = b.names
	var effect Effect
	b.last, effect = d.touched(was, b.names)
	return effect, nil
}

// applyShared executes an operation on the batch's own draft.
func (b *Batch) applyShared(at Time, op Op) (Effect, error) {
	b.begin(at)
	b.revisionNext = b.revision + 1
	b.lasting, b.once = b.lasts, true // as claims and releases do
	if err := op.apply(&b.draft); err != nil {
		if b.changed {
			panic(fmt.Sprintf("%s was refused half-way: %v", op.Kind(), err))
		}
		return Effect{}, located(err, 0)
	}
	b.revision++
	var effect Effect
	b.last, effect = b.touched(b.names, b.names)
	b.unnamed = b.unnamed || len(b.nameLog) > 0
	return effect, nil
}

// checksFirst reports whether the operation changes nothing before its last
// refusal.
func checksFirst(op Op) bool {
	switch op.(type) {
	case Claim, Release:
		return true
	}
	return false
}
