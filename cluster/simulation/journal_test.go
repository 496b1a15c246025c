package simulation

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// journal has every entry that any node has applied, so that a check sees each state, and not only those that clients read.
type journal struct {
	t       *testing.T
	mu      sync.Mutex
	entries map[uint64]appliedEntry // by index
}

// appliedEntry is a log entry and its effect.
type appliedEntry struct {
	feed.Entry
	// before is set by journal.since.
	before, after *cluster.View
	// accepted is set by journal.since. It has the transactions that have changed something, in their order.
	accepted []acceptedTxn
}

type acceptedTxn struct {
	ops     []tree.Op
	touched *tree.Touched
}

// keepJournal must be called before the nodes are opened.
func (h *history) keepJournal() *journal {
	j := &journal{t: h.t, entries: map[uint64]appliedEntry{}}
	for _, s := range h.nodes {
		s.config.EntryHook = func(e feed.Entry, view *fsm.View) {
			j.mu.Lock()
			defer j.mu.Unlock()
			if _, known := j.entries[e.Index]; !known {
				j.entries[e.Index] = appliedEntry{Entry: e, after: view}
			}
		}
	}
	return j
}

// since yields the entries after a state in the order of the log, until the test has failed. It checks each state's indexes.
func (j *journal) since(first *cluster.View) iter.Seq[appliedEntry] {
	j.mu.Lock()
	entries := maps.Clone(j.entries)
	j.mu.Unlock()
	return func(yield func(appliedEntry) bool) {
		before := first
		for _, index := range slices.Sorted(maps.Keys(entries)) {
			if index <= first.Index {
				continue
			}
			e := entries[index]
			e.before, e.accepted = before, j.acceptedIn(e.Entry)
			if err := e.after.Tree.Check(); err != nil {
				j.t.Errorf("Check() of the state at index %d = %v, want nil", index, err)
			}
			if j.t.Failed() || !yield(e) {
				return
			}
			before = e.after
		}
	}
}

func (j *journal) acceptedIn(e feed.Entry) (all []acceptedTxn) {
	entry, err := fsm.DecodeEntry(e.Data)
	if err != nil {
		j.t.Errorf("entry %d can't be read: %v", e.Index, err)
		return nil
	}
	for i, command := range entry.Commands {
		if e.Results[i].Touched == nil {
			continue
		}
		cmd, err := fsm.DecodeCommand(command)
		if err != nil {
			j.t.Errorf("a command of entry %d can't be read: %v", e.Index, err)
			return nil
		}
		all = append(all, acceptedTxn{cmd.Txn.Ops, e.Results[i].Touched})
	}
	return all
}

// opsOf returns the operations of one type.
func opsOf[T tree.Op](txns ...acceptedTxn) (all []T) {
	for _, txn := range txns {
		for _, op := range txn.ops {
			if found, ok := op.(T); ok {
				all = append(all, found)
			}
		}
	}
	return all
}
