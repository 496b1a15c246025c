package propose

import (
	"context"
	"time"
)

// Tracer records trace spans for requests. Its methods must be fast and safe for concurrent use.
type Tracer interface {
	// Begin starts a child of the span in ctx or, if remoteParent is not empty, of that span on another
	// node (see Span.Carry). It returns nil if the request is not traced.
	Begin(ctx context.Context, name string, carried []byte) Span
}

// Span is one timed operation in a trace. It is not safe for concurrent use.
type Span interface {
	// Carry returns the span context that another node needs to start a child span. It has at most
	// maxSpanContextBytes bytes.
	Carry() []byte
	// Part adds a child span that has already ended.
	Part(name string, begin, end time.Time)
	// Set sets a numeric attribute.
	Set(name string, value uint64)
	// End ends the span. err is nil if the operation succeeded.
	End(err error)
}

// Span names. A propose span has a queue span as its child, followed either by a forward span, which is
// the parent of the leader's propose span, or by replicate and apply spans.
const (
	SpanPropose   = "treenode.propose"
	SpanQueue     = "treenode.queue"
	SpanForward   = "treenode.forward"
	SpanReplicate = "treenode.replicate"
	SpanApply     = "treenode.apply"
	SpanRead      = "treenode.read"
	SpanReadIndex = "treenode.read_index"
	SpanCatchUp   = "treenode.catch_up"
)

// maxSpanContextBytes limits the span context sent to another node.
const maxSpanContextBytes = 64

// Begin starts a span. It returns nil if the request is not traced.
func (pr *Proposer) Begin(ctx context.Context, name string, remoteParent []byte) Span {
	if pr.Config.Tracer == nil {
		return nil
	}
	return pr.Config.Tracer.Begin(ctx, name, remoteParent)
}

type spanKey struct{}

// withSpan returns a context whose proposals are recorded under s, which may be nil.
func withSpan(ctx context.Context, s Span) context.Context {
	if s == nil {
		return ctx
	}
	return context.WithValue(ctx, spanKey{}, s)
}

// proposalTrace holds a proposal's span and the time at which it was queued.
type proposalTrace struct {
	span   Span
	queued time.Time
}

func traceFromContext(ctx context.Context) *proposalTrace {
	span, ok := ctx.Value(spanKey{}).(Span)
	if !ok {
		return nil
	}
	return &proposalTrace{span, time.Now()}
}

// spanContext returns the span context to send to the leader, or nil if t is nil.
func (t *proposalTrace) spanContext() []byte {
	if t == nil {
		return nil
	}
	return t.span.Carry()
}

// end ends the span of a proposal that came from another node.
func (t *proposalTrace) end(err error) {
	if t != nil {
		t.span.End(err)
	}
}

// proposalTimings records the stages of a traced proposal. It is delivered with the result, so that
// only the waiting goroutine uses the span.
type proposalTimings struct {
	sent, received               time.Time // set if forwarded to the leader
	proposed, committed, applied time.Time // set if appended to the local log
	index, term                  uint64
	commands                     int
}

// record adds the timings to the proposal's span as child spans.
func (t *proposalTrace) record(p *proposalTimings) {
	if t == nil || p == nil {
		return
	}
	if !p.sent.IsZero() {
		t.span.Part(SpanQueue, t.queued, p.sent)
		t.span.Part(SpanForward, p.sent, p.received)
		return
	}
	t.span.Part(SpanQueue, t.queued, p.proposed)
	t.span.Part(SpanReplicate, p.proposed, p.committed)
	t.span.Part(SpanApply, p.committed, p.applied)
	t.span.Set("treenode.raft.index", p.index)
	t.span.Set("treenode.raft.term", p.term)
	t.span.Set("treenode.entry.commands", uint64(p.commands)) //nolint:gosec // a count
}
