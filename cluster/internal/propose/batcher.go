package propose

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/pace"
	"github.com/treenode/treenode/internal/signal"
)

// proposal is a command that waits for its result.
type proposal struct {
	command []byte
	note    []byte        // optional command that must go into the same entry; see SchedulingRequest.Marker
	source  *source       // nil if the node itself issued the command
	group   *CommandGroup // nil if the command is not part of a group
	// deadline is the caller's deadline, or zero if it has none.
	deadline time.Time
	// taken is set by whichever side acts first: the batcher when it dequeues the proposal, or the
	// caller when it gives up. This keeps "not applied" errors accurate.
	taken atomic.Bool
	done  chan proposalResult // buffered, so sending the result never blocks

	trace *proposalTrace // nil if the proposal is not traced
}

// size returns an approximate upper bound of the proposal's encoded size.
func (p *proposal) size() int { return len(p.command) + len(p.note) + p.source.size() }

type proposalResult struct {
	result  fsm.Result
	err     error
	timings *proposalTimings // set only if the proposal is traced
}

// batcher sends queued commands in batches (group commit). Each batch in flight occupies a slot. While
// all slots are in use, new commands accumulate for the next batch.
type batcher struct {
	queue       chan *proposal
	queuedBytes budget // size of the proposals in queue that are not yet taken
	slots       chan struct{}
	// slotFreed is signaled when a batch releases its slot, and arrived when a command is enqueued.
	slotFreed, arrived chan struct{}
	resubmits          resubmitTracker
	pacer              pace.Pacer
	bytesInFlight      atomic.Int64
	stopped            <-chan struct{}
	// maxBatchSize limits the number of commands in a batch.
	maxBatchSize int
	// send dispatches a batch. A batch of several commands has at most EntryBytesMax bytes. send is
	// called from a single goroutine. It must call release once, when the results are known and before
	// delivering them.
	send func(batch []*proposal, release func(succeeded bool))
}

// startBatcher starts a batcher that allows up to slots batches in flight. It runs until stopped is
// closed. flush is as in pace.Pacer.
func startBatcher(slots, maxBatchSize int, flush func() time.Duration, stopped <-chan struct{}, send func([]*proposal, func(bool))) *batcher {
	b := &batcher{
		queue: make(chan *proposal, QueueMax), slots: make(chan struct{}, slots),
		slotFreed: make(chan struct{}, 1), arrived: make(chan struct{}, 1),
		maxBatchSize: maxBatchSize, stopped: stopped, send: send,
	}
	b.queuedBytes.limit = QueueBytesMax
	b.pacer.Flush = flush
	go b.run()
	return b
}

// enqueue queues a command and its optional note. An error guarantees that the command will not be
// sent. Only the leader's log batchers support notes.
func (b *batcher) enqueue(ctx context.Context, command, note []byte, from *source) (*proposal, error) {
	p := &proposal{command: command, note: note, source: from, done: make(chan proposalResult, 1), trace: traceFromContext(ctx)}
	p.deadline, _ = ctx.Deadline()
	select {
	case <-b.stopped:
		return nil, errs.New(errs.Stopping, nil, "the node is stopping")
	default:
	}
	if !b.queuedBytes.reserve(p.size()) {
		return nil, errs.New(errs.Busy, nil, "the node is busy: queued commands use %d bytes, the limit is %d", b.queuedBytes.used.Load(), QueueBytesMax)
	}
	p.group = markArrived(ctx)
	select {
	case b.queue <- p:
		signal.Wake(b.arrived)
		return p, nil
	default:
		b.queuedBytes.release(p.size())
		return nil, errs.New(errs.Busy, nil, "the node is busy: %d commands are already queued", QueueMax)
	}
}

// take acquires a dequeued proposal for the batcher. It returns false if the caller has withdrawn it.
func (b *batcher) take(p *proposal) bool {
	if !p.taken.CompareAndSwap(false, true) {
		return false
	}
	b.queuedBytes.release(p.size())
	return true
}

// withdraw cancels a proposal. It returns false if the batcher has already taken it. The proposal's
// bytes are released at once, but it occupies the queue until it is dequeued.
func (b *batcher) withdraw(p *proposal) bool {
	if !p.taken.CompareAndSwap(false, true) {
		return false
	}
	b.queuedBytes.release(p.size())
	p.command = nil
	p.note = nil
	p.source = nil
	return true
}

// await waits for a proposal's result.
func (b *batcher) await(ctx context.Context, p *proposal) (fsm.Result, error) {
	done := ctx.Done()
	if len(p.done) > 0 {
		done = nil // a caller that comes late still gets the result
	}
	select {
	case res := <-p.done:
		p.trace.record(res.timings)
		return res.result, res.err
	case <-done:
		if b.withdraw(p) {
			return fsm.Result{}, errs.New(errs.Deadline, ctx.Err(), "timed out before the command was proposed")
		}
		return fsm.Result{}, errs.New(errs.OutcomeUnknown, ctx.Err(), "the command was proposed, but its result did not arrive in time")
	case <-b.stopped:
		if b.withdraw(p) {
			return fsm.Result{}, errs.New(errs.Stopping, nil, "the node is stopping")
		}
	}
	// The node is stopping, but a result will arrive: Raft's shutdown fails every pending entry, and
	// closing the network fails every call.
	select {
	case res := <-p.done:
		p.trace.record(res.timings)
		return res.result, res.err
	case <-ctx.Done():
		return fsm.Result{}, errs.New(errs.OutcomeUnknown, ctx.Err(), "the node stopped before the result arrived")
	}
}

func (b *batcher) run() {
	var overflow *proposal
	for {
		batch, size := []*proposal(nil), 0
		if overflow != nil {
			batch = append(batch, overflow)
			size = overflow.size()
			overflow = nil
		} else {
			select {
			case p := <-b.queue:
				if !b.take(p) {
					continue
				}
				batch = append(batch, p)
				size = p.size()
			case <-b.stopped:
				return
			}
		}
		b.resubmits.collected.Store(int64(len(batch)))
		b.waitForInFlight()
		b.waitForResubmits(len(batch))
		b.waitForGroup(batch[0].group)
		b.resubmits.collected.Store(0)
		if signal.Closed(b.stopped) {
			failAll(batch, errs.New(errs.Stopping, nil, "the node is stopping"))
			return
		}
		b.slots <- struct{}{} // waitForInFlight has left one free
	more:
		for len(batch) < b.maxBatchSize {
			select {
			case p := <-b.queue:
				if !b.take(p) {
					continue
				}
				if size+p.size() > EntryBytesMax {
					overflow = p
					break more
				}
				batch = append(batch, p)
				size += p.size()
			default:
				break more
			}
		}
		b.dispatch(batch, int64(size))
	}
}

// dispatch sends a batch that has a slot.
func (b *batcher) dispatch(batch []*proposal, size int64) {
	b.bytesInFlight.Add(size)
	sent := b.pacer.Begin(len(batch))
	b.send(batch, func(succeeded bool) {
		b.resubmits.expected.Store(int64(len(batch)+len(b.queue)) + b.resubmits.collected.Load())
		b.pacer.End(sent, succeeded)
		b.bytesInFlight.Add(-size)
		<-b.slots
		signal.Wake(b.slotFreed)
	})
}

// waitForInFlight waits until the next batch is due and has a free slot, or the batcher stops. Every
// batch costs each node a disk flush and a message, which the commands that arrive meanwhile can share.
// So unless the pacer lets batches overlap, only a second one is sent, and only if the first is late.
func (b *batcher) waitForInFlight() {
	late := time.Now().Add(max(maxBatchDelay, 2*b.pacer.FlushTime()))
	for inFlight := len(b.slots); inFlight > 0; inFlight = len(b.slots) {
		delay, ok := b.pacer.Delay(cap(b.slots))
		if !ok || b.bytesInFlight.Load() > maxOverlapBytes {
			delay, ok = time.Until(late), inFlight == 1
		}
		var due <-chan time.Time
		if ok && inFlight < cap(b.slots) {
			if delay <= 0 {
				return
			}
			due = time.After(delay)
		}
		select {
		case <-b.slotFreed:
		case <-due:
		case <-b.stopped:
			return
		}
	}
}

// resubmitTracker predicts how many clients will send another command as soon as they get a result. If
// the next batch did not wait for them, the clients would split into two alternating batches, each as
// slow and as costly as a single large one.
type resubmitTracker struct {
	// collected is the number of commands already taken for the next batch.
	collected atomic.Int64
	// expected is the size of the next batch if every client of the last one resubmits.
	expected atomic.Int64
	// skip is the number of batches still to be sent without waiting. backoff is the value that skip
	// was last reset to.
	skip, backoff int
}

// waitForResubmits waits, for at most maxResubmitDelay, until the clients of the last batch have sent
// their next commands. It backs off exponentially if fewer than half of them do.
func (b *batcher) waitForResubmits(have int) {
	r := &b.resubmits
	want, before := min(int(r.expected.Load()), b.maxBatchSize), have+len(b.queue)
	if len(b.slots) > 0 || before >= want || b.pacer.Overlaps() {
		return
	}
	if r.skip > 0 {
		r.skip--
		return
	}
	timer := time.NewTimer(maxResubmitDelay)
	defer timer.Stop()
	for waiting := true; waiting && have+len(b.queue) < want; {
		select {
		case <-b.arrived:
		case <-timer.C:
			waiting = false
		case <-b.stopped:
			return
		}
	}
	if came := have + len(b.queue) - before; 2*came >= want-before {
		r.backoff = 0
	} else {
		r.backoff = min(2*r.backoff+1, maxResubmitBackoff)
	}
	r.skip = r.backoff
}

func failAll(batch []*proposal, err error) {
	for _, p := range batch {
		p.done <- proposalResult{err: err}
	}
}

// CommandGroup joins commands that are about to be proposed concurrently, so that they share a log entry.
// The first command waits briefly until the others have arrived or been withdrawn.
type CommandGroup struct{ pending atomic.Int64 }

// memberKey is the context key for a *groupMember.
type memberKey struct{}

type groupMember struct {
	group   *CommandGroup
	arrived atomic.Bool
}

// Add adds a command to the group and returns the context to propose it with. Call missed if the
// command will not be proposed after all; calling it after the proposal has no effect.
func (c *CommandGroup) Add(ctx context.Context) (_ context.Context, missed func()) {
	member := &groupMember{group: c}
	c.pending.Add(1)
	return context.WithValue(ctx, memberKey{}, member), member.arrive
}

func (m *groupMember) arrive() {
	if m.arrived.CompareAndSwap(false, true) {
		m.group.pending.Add(-1)
	}
}

// markArrived records that the command of ctx has arrived. It returns the command's group, or nil if it
// has none.
func markArrived(ctx context.Context) *CommandGroup {
	member, ok := ctx.Value(memberKey{}).(*groupMember)
	if !ok {
		return nil
	}
	member.arrive()
	return member.group
}

// waitForGroup waits, for at most maxResubmitDelay, until all commands of group have arrived.
func (b *batcher) waitForGroup(group *CommandGroup) {
	if group == nil || group.pending.Load() == 0 {
		return
	}
	timer := time.NewTimer(maxResubmitDelay)
	defer timer.Stop()
	for group.pending.Load() > 0 {
		select {
		case <-b.arrived:
		case <-timer.C:
			return
		case <-b.stopped:
			return
		}
	}
}
