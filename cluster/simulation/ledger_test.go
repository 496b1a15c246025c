package simulation

import (
	"fmt"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// A thing is an id, or the counted units of a provider.
type thing struct {
	class    string
	provider string // empty for an id, which may move between pools
	id       idset.ID
}

func (t thing) String() string {
	if t.provider == "" {
		return fmt.Sprint(t.class, " ", t.id)
	}
	return t.class + " of " + t.provider
}

func (t thing) units() int64 {
	if t.class == slotClass {
		return slotsPerMachine
	}
	return 1
}

// thingsOf returns the amounts that a consumer has, which need not exist.
func thingsOf(c tree.Consumer) map[thing]int64 {
	all := map[thing]int64{}
	if !c.Exists() {
		return all
	}
	for j, a := range c.Allocations() {
		if c.IDs(j) == "" {
			all[thing{class: a.Class, provider: a.Provider.Name()}] = a.Amount
		}
		for id := range c.IDs(j).All {
			all[thing{class: a.Class, id: id}] = 1
		}
	}
	return all
}

// condition is what has happened to a thing.
type condition struct {
	held, dirty int64
	restsUntil  tree.Time
	// lastHolder is the user or cleaner that had the thing last.
	lastHolder tree.UUID
}

// ledger derives the condition of each thing from what users and cleaners gain and lose. It reads a leftover only to
// learn what an operator has declared clean, so it does not depend on how the store withholds things.
type ledger struct {
	*workload
	things map[thing]*condition
}

func newLedger(w *workload) *ledger { return &ledger{w, map[thing]*condition{}} }

func (l *ledger) of(t thing) *condition {
	if l.things[t] == nil {
		l.things[t] = &condition{}
	}
	return l.things[t]
}

// assumeAllUsed begins with a restored state, in which anything may have been used since the backup.
func (l *ledger) assumeAllUsed(s *tree.State) {
	for n := range uint64(labPhones) {
		l.of(thing{class: phoneClass, id: idset.ID{Lo: n}}).dirty = 1
	}
	for _, class := range []string{boardClass, slotClass} {
		for p := range s.ProvidersWithClass(class, 0) {
			t := thing{class: class, provider: p.Name()}
			l.of(t).dirty = t.units()
		}
	}
	for c := range s.Consumers(tree.UUID{}) {
		for t, n := range thingsOf(c) {
			if c.Project() != tree.AfterUseProject && t.class != idClass {
				l.of(t).held += n
				l.of(t).dirty -= n
			}
		}
	}
}

// check follows a journal that ends with freeAll.
func (l *ledger) check(j *journal, first *cluster.View) {
	for e := range j.since(first) {
		for _, txn := range e.accepted {
			if err := l.apply(txn, e.after.LogTime()); err != nil {
				l.t.Errorf("at index %d, %+v: %v", e.Index, txn.ops, err)
				return
			}
		}
	}
	for t, c := range l.things {
		if c.held != 0 || c.dirty != 0 {
			l.t.Errorf("%v is free in the end, but %d units of it are in use and %d are dirty", t, c.held, c.dirty)
		}
	}
}

// apply records a transaction's losses, and then checks its gains.
func (l *ledger) apply(txn acceptedTxn, now tree.Time) error {
	isLeftover := func(c tree.Consumer) bool { return c.Exists() && c.Project() == tree.AfterUseProject }
	for before, after := range txn.touched.Consumers() {
		isCleaned := slices.ContainsFunc(opsOf[tree.ReleaseClean](txn), func(o tree.ReleaseClean) bool { return slices.Contains(o.Consumers, before.UUID()) })
		kept := thingsOf(after)
		for t, had := range thingsOf(before) {
			c, lost := l.of(t), had-kept[t]
			switch {
			case lost <= 0, isLeftover(before) && !isCleaned:
			case isLeftover(before):
				c.dirty -= lost
				c.lastHolder = tree.UUID{}
			case t.class == idClass:
				c.restsUntil = now + tree.Time(addressRest.Microseconds())
				c.lastHolder = before.UUID()
			default:
				c.held -= lost
				c.lastHolder = before.UUID()
				if !isCleaned {
					c.dirty += lost
				}
			}
		}
	}
	resumes := len(opsOf[tree.Resume](txn)) > 0
	for before, after := range txn.touched.Consumers() {
		had := thingsOf(before)
		for t, has := range thingsOf(after) {
			if has <= had[t] || isLeftover(after) {
				continue
			}
			if err := l.gain(after, t, has-had[t], now, resumes); err != nil {
				return err
			}
		}
	}
	return nil
}

// gain returns an error if a consumer may not get n units of a thing.
func (l *ledger) gain(by tree.Consumer, t thing, n int64, now tree.Time, resumes bool) error {
	c := l.of(t)
	returns, isKnown := t.units() == 1 && c.lastHolder == by.UUID(), !c.lastHolder.IsZero()
	c.lastHolder = by.UUID()
	switch {
	case t.class == idClass && !returns && now < c.restsUntil:
		return fmt.Errorf("claim %v got %v, whose rest ends only in %d µs", by.UUID(), t, c.restsUntil-now)
	case t.class == idClass:
		l.countIf("uses after a rest", isKnown && !returns)
		return nil
	case resumes && !returns:
		return fmt.Errorf("claim %v resumed its use of %v after a cleaning had begun", by.UUID(), t)
	case by.Type() == tree.TypeCleaning, returns:
		c.dirty -= n
	default:
		l.countIf("uses after a cleaning", isKnown)
	}
	c.held += n
	if c.held+c.dirty > t.units() {
		return fmt.Errorf("claim %v got %v without a cleaning: %d of its %d units are in use and %d are dirty", by.UUID(), t, c.held, t.units(), c.dirty)
	}
	return nil
}
