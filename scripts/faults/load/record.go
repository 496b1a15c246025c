package load

import (
	"sync"
	"time"

	"github.com/treenode/treenode/scripts/faults/check"
)

// Recorder collects the operations of all clients.
type Recorder struct {
	begin time.Time

	mu         sync.Mutex
	ops        []*check.Op
	notApplied int
	internal   []string
	strange    []string
}

// NewRecorder begins a history.
func NewRecorder() *Recorder { return &Recorder{begin: time.Now()} }

// Now returns the nanoseconds since the history began.
func (r *Recorder) Now() int64 { return time.Since(r.begin).Nanoseconds() }

func (r *Recorder) add(o *check.Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, o)
}

// ExpectTimeCorrection records that the cluster may correct its time once from now on. No client learns
// whether it does, so the outcome is unknown.
func (r *Recorder) ExpectTimeCorrection() {
	now := r.Now()
	r.add(&check.Op{Kind: check.CorrectTime, Call: now, Return: now, Outcome: check.Unknown})
}

// maxKeptMessages caps the error messages kept per list.
const maxKeptMessages = 20

func (r *Recorder) keep(list *[]string, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(*list) < maxKeptMessages {
		*list = append(*list, text)
	}
}

func (r *Recorder) skip() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notApplied++
}

// Ops returns what was recorded so far.
func (r *Recorder) Ops() []*check.Op {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*check.Op(nil), r.ops...)
}

// NotApplied counts the calls that certainly did not happen.
func (r *Recorder) NotApplied() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.notApplied
}

// Internal returns the responses in which a node reported corruption or a bug.
func (r *Recorder) Internal() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.internal...)
}

// Unexpected returns the responses that contain something no client created, or that no client should get.
func (r *Recorder) Unexpected() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.strange...)
}

// WrittenAfter returns the first completion time of a write called at or after at, or false if there is
// none.
func (r *Recorder) WrittenAfter(at int64) (int64, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first, ok := int64(0), false
	for i := len(r.ops) - 1; i >= 0; i-- {
		o := r.ops[i]
		if o.Return < at {
			break // ops are sorted by return time, apart from tiny races
		}
		if o.Written() && o.Call >= at && (!ok || o.Return < first) {
			first, ok = o.Return, true
		}
	}
	return first, ok
}

// Written counts the completed writes that were called at or after at.
func (r *Recorder) Written(at int64) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := len(r.ops) - 1; i >= 0 && r.ops[i].Return >= at; i-- {
		if r.ops[i].Written() && r.ops[i].Call >= at {
			n++
		}
	}
	return n
}
