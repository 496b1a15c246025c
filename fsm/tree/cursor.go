package tree

import (
	"container/heap"
	"iter"

	"github.com/treenode/treenode/fsm/tree/persistent"
)

// cursor iterates over consumers in UUID order: those in an owner's list or, if consumers is nil, those
// with claims on provider, as ascendClaims finds them for class.
type cursor struct {
	next      UUID
	consumers *persistent.Ledger[UUID, struct{}]
	provider  uint32
	class     uint32
}

// advance moves to the next consumer and reports whether there is one.
func (f *cursor) advance(s *State) bool {
	last, found := f.next, false
	visit := func(uuid UUID) bool {
		if uuid == last {
			return true
		}
		f.next, found = uuid, true
		return false
	}
	if f.consumers != nil {
		f.consumers.Ascend(last, func(uuid UUID, _ struct{}) bool { return visit(uuid) })
	} else {
		s.ascendClaims(f.provider, f.class, last, visit)
	}
	return found
}

// cursorHeap is a min-heap ordered by each cursor's next UUID.
type cursorHeap []cursor

func (f cursorHeap) Len() int           { return len(f) }
func (f cursorHeap) Less(i, j int) bool { return compareUUID(f[i].next, f[j].next) < 0 }
func (f cursorHeap) Swap(i, j int)      { f[i], f[j] = f[j], f[i] }

// Push implements heap.Interface. It is never called.
func (f *cursorHeap) Push(any) {}

// Pop drops the last cursor.
func (f *cursorHeap) Pop() any {
	*f = (*f)[:len(*f)-1]
	return nil
}

// mergeCursors iterates over the union of the cursors in UUID order, starting after the given UUID.
// Memory use depends only on the number of cursors.
func (s *State) mergeCursors(from []cursor, after UUID) iter.Seq[Consumer] {
	return func(yield func(Consumer) bool) {
		all := make(cursorHeap, 0, len(from))
		for _, f := range from {
			f.next = after
			if f.advance(s) {
				all = append(all, f)
			}
		}
		heap.Init(&all)
		for last := after; len(all) > 0; {
			if uuid := all[0].next; uuid != last {
				last = uuid
				c, _ := s.consumer(uuid)
				if !yield(Consumer{s, c, uuid}) {
					return
				}
			}
			if all[0].advance(s) {
				heap.Fix(&all, 0)
			} else {
				heap.Pop(&all)
			}
		}
	}
}
