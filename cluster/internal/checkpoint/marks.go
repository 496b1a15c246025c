package checkpoint

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/fsm"
)

// maxMarks limits the marks whose digests a node retains. A leader creates one at a
// time, so any others come from an earlier leader or from log replay after a start.
const maxMarks = 4

// Digest is the SHA-256 of a state; see fsm.View.Digest.
type Digest = datadir.Digest

// Divergence is the reason for halting a node whose state differs from that of the
// other nodes at the same index. It is wrapped in a *fsm.Halt.
type Divergence = datadir.Divergence

// mark is a version of the state whose digest this node computes.
type mark struct {
	index uint64
	view  *fsm.View     // nil once the digest is computed or skipped
	done  chan struct{} // closed once the digest is computed or skipped

	digest  Digest
	skipped bool    // no digest will be computed
	agreed  *Digest // from a checkpoint that was applied before the digest was computed
}

// marks holds this node's recent marks. Digests are computed one at a time,
// concurrently with applying entries. If the computation falls behind, marks are
// skipped.
type marks struct {
	mu            sync.Mutex
	all           []*mark // in ascending order of index
	workerRunning bool
	// newest is the index of the newest checkpoint that this process has applied.
	newest uint64
}

// add records a mark, and reports whether the caller must start a worker.
func (c *marks) add(v *fsm.View) (startWorker bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, &mark{index: v.Index, view: v, done: make(chan struct{})})
	if len(c.all) > maxMarks {
		c.all[0].skip()
		c.all = slices.Delete(c.all, 0, 1)
	}
	startWorker, c.workerRunning = !c.workerRunning, true
	return startWorker
}

// skip abandons a mark. The caller must hold marks.mu.
func (m *mark) skip() {
	if m.view != nil {
		m.view, m.skipped = nil, true
		close(m.done)
	}
}

// next returns the newest mark that still needs a digest, or nil, and skips all
// older ones. It also returns the mark's view, because the mark may drop it
// concurrently.
func (c *marks) next() (*mark, *fsm.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var newest *mark
	for _, m := range c.all {
		if m.view == nil {
			continue
		}
		if newest != nil {
			newest.skip()
		}
		newest = m
	}
	c.workerRunning = newest != nil
	if !c.workerRunning {
		return nil, nil
	}
	return newest, newest.view
}

// setDigest stores a mark's digest. It returns the agreed digest if the checkpoint
// has already been applied.
func (c *marks) setDigest(m *mark, digest Digest) (agreed *Digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.view == nil { // skipped meanwhile
		return nil
	}
	m.view, m.digest = nil, digest
	close(m.done)
	return m.agreed
}

// setAgreed records the checkpoint at index. It reports whether this node's digest
// is known and differs.
func (c *marks) setAgreed(index, markIndex uint64, agreed Digest) (own Digest, differs bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = index
	m := c.find(markIndex)
	switch {
	case m == nil || m.skipped:
	case m.view != nil:
		m.agreed = &agreed
	default:
		return m.digest, m.digest != agreed
	}
	return Digest{}, false
}

// find returns the mark at index, or nil. The caller must hold c.mu.
func (c *marks) find(index uint64) *mark {
	i, found := slices.BinarySearchFunc(c.all, index, func(m *mark, index uint64) int { return cmp.Compare(m.index, index) })
	if !found {
		return nil
	}
	return c.all[i]
}

// reset drops all marks, because a snapshot has replaced the state.
func (c *marks) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.all {
		m.skip()
	}
	c.all = nil
}

// at returns the mark at index, or nil.
func (c *marks) at(index uint64) *mark {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.find(index)
}

// Restored must be called when a snapshot has replaced the state.
func (k *Checker) Restored() { k.marks.reset() }

// Applied must be called with each entry right after the state machine has applied
// it.
func (k *Checker) Applied(index uint64, entry []byte) {
	kind := fsm.KindOf(entry)
	if kind != fsm.KindMark && kind != fsm.KindCheckpoint {
		return
	}
	e, err := fsm.DecodeEntry(entry)
	switch {
	case err != nil:
		k.Halt(index, err) // unreachable: the entry was just applied
	case kind == fsm.KindMark:
		if k.marks.add(k.View()) {
			go k.computeDigests()
		}
	default:
		k.last.Store(&Stats{Index: index, At: time.UnixMicro(int64(e.At))})
		if own, differs := k.marks.setAgreed(index, e.Marked, e.Digest); differs {
			k.Diverge(&Divergence{Index: e.Marked, Own: own, Agreed: e.Digest})()
		}
	}
}

// computeDigests computes digests until none is pending.
func (k *Checker) computeDigests() {
	for m, v := k.marks.next(); m != nil; m, v = k.marks.next() {
		digest, err := k.Digest(v)
		if err != nil { // the node is stopping
			k.marks.reset()
			return
		}
		if agreed := k.marks.setDigest(m, digest); agreed != nil && *agreed != Digest(digest) {
			k.Diverge(&Divergence{Index: m.index, Own: digest, Agreed: *agreed})()
		}
	}
}
