package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

const (
	// silenceMost is how long an endpoint may say nothing before the next one is asked
	// as well. An election takes about as long, an answer far less.
	silenceMost = 500 * time.Millisecond
	// secondsMax bounds the attempts of a client that are made beside others of the same
	// call, so that a cluster that is slow for its load does not get twice as much of it.
	secondsMax = 16
	// tooLate is how long before the end of a call a mutation is not tried again that
	// certainly did not happen: it could, and nobody would hear of it.
	tooLate = 100 * time.Millisecond
)

// calling is a call on its way: what its attempts have shown so far.
type calling struct {
	c       *Client
	request request
	pinned  *endpoint
	// alone is true where one endpoint is asked at a time.
	alone bool

	running  map[*endpoint]*attempt
	seconds  int // of c.seconds, those that this call has
	outcomes chan outcome
	over     chan struct{} // closes when nobody waits for outcomes any more

	tried    map[*endpoint]bool // in this pass over the endpoints
	attempts int
	pauses   int
	// uncertain is true once an attempt could have been applied.
	uncertain bool
	// hopeless is true while every endpoint of this pass answered in a way
	// that time does not heal.
	hopeless bool
	last     *failure
	said     []*failure // the last one of each endpoint
	another  *failure   // the last one of an endpoint of another cluster
	// refusal is final for its own attempt, and waits for what becomes of the others.
	refusal *failure
}

// attempt is one endpoint being asked.
type attempt struct {
	endpoint  *endpoint
	began     time.Time
	blamed    bool        // it rests for its silence
	answering atomic.Bool // the head of an answer is there
	on        *begun      // where the request is already; nil if it is still to be sent
}

// outcome is how an attempt ended.
type outcome struct {
	of      *attempt
	answer  reflect.Value // a pointer to what was answered
	failure *failure      // nil for success
	next    *endpoint     // the leader, where the answer named another one
}

// tell fills the caller's answer.
func (o *outcome) tell(answer any) {
	if answer != nil {
		reflect.ValueOf(answer).Elem().Set(o.answer.Elem())
	}
}

func (c *Client) newCalling(ctx context.Context, r request) (*calling, error) {
	k := &calling{
		c: c, request: r, tried: map[*endpoint]bool{}, hopeless: true,
		running: map[*endpoint]*attempt{}, outcomes: make(chan outcome, 1), over: make(chan struct{}),
	}
	if given := settingsOf(ctx).endpoint; given != "" {
		u, err := parseEndpoint(given, c.scheme())
		if err != nil {
			return nil, err
		}
		k.pinned = &endpoint{url: u}
	}
	k.alone = k.pinned != nil || r.effect == varies || r.stream != nil || r.waits || c.endpoints.len() == 1
	return k, nil
}

// run asks endpoints until one settles the matter or the context ends. One that says
// nothing is asked on, and the next one as well: the first good answer counts. A mutation
// that two have been sent is executed once, by its request id.
func (k *calling) run(ctx context.Context, answer any) error {
	trying, giveUp := context.WithCancel(ctx)
	defer giveUp()
	defer func() { k.keepSeconds(0) }()
	if ctx.Err() != nil && k.request.on == nil {
		return k.ended(context.Cause(ctx))
	}
	if k.alone {
		return k.goOn(ctx, trying, answer, k.ask(trying, answer))
	}
	// The first attempt is made here: a goroutine for each takes longer to wake than a node to
	// answer. Where it says nothing, another one goes on meanwhile.
	a := k.begin()
	over := make(chan error, 1)
	silent := k.c.alarms.after(k.c.silence()-time.Since(a.began), func() {
		over <- k.goOn(ctx, trying, answer, 0)
		giveUp()
	})
	o := k.attempt(trying, a, answer)
	if !silent.stop() {
		select {
		case k.outcomes <- o:
		case <-k.over:
		}
		return <-over
	}
	if o.failure == nil {
		o.tell(answer)
		return nil
	}
	k.outcomes <- o
	return k.goOn(ctx, trying, answer, k.c.silence())
}

// goOn goes on until the call is over, and asks the next endpoint after a while.
func (k *calling) goOn(ctx, trying context.Context, answer any, next time.Duration) error {
	defer close(k.over)
	due := time.NewTimer(next)
	defer due.Stop()
	ended := ctx.Done()
	for {
		select {
		case o := <-k.outcomes:
			delete(k.running, o.of.endpoint)
			k.keepSeconds(len(k.running) - 1)
			if o.failure == nil {
				o.tell(answer)
				return nil
			}
			if err := k.failed(ctx, o.failure); err != nil {
				return err
			}
			due.Reset(k.pause(o.next))
		case <-due.C:
			if ctx.Err() == nil && k.refusal == nil {
				due.Reset(k.ask(trying, answer))
			}
		case <-ended:
			ended = nil // the attempts end now, and say whether they were sent
		}
		if ctx.Err() != nil && len(k.running) == 0 {
			return k.ended(context.Cause(ctx))
		}
	}
}

// ask asks one more endpoint if it is time for it, and returns when to come back.
func (k *calling) ask(ctx context.Context, answer any) time.Duration {
	silence := k.c.silence()
	if end, has := ctx.Deadline(); has && k.request.effect == once && k.attempts > 0 && !k.uncertain && time.Until(end) < tooLate {
		return tooLate
	}
	if len(k.running) > 0 {
		if k.alone || k.answered() {
			return silence
		}
		if !k.keepSeconds(k.seconds + 1) {
			return silence / 10
		}
	}
	a := k.begin()
	if a == nil { // all are being asked
		k.keepSeconds(len(k.running) - 1)
		return silence
	}
	if k.alone {
		k.outcomes <- k.attempt(ctx, a, answer)
		return silence
	}
	go func() {
		select {
		case k.outcomes <- k.attempt(ctx, a, answer):
		case <-k.over:
		}
	}()
	return silence
}

// silence is how long an endpoint may say nothing before another one is asked.
func (c *Client) silence() time.Duration { return min(silenceMost, c.attemptTimeout/2) }

// begin chooses whom to ask next; nil if all are being asked.
func (k *calling) begin() *attempt {
	e := k.pick()
	if e == nil {
		return nil
	}
	now := time.Now()
	for _, a := range k.running {
		if !a.blamed && now.Sub(a.began) >= k.c.silence() {
			a.blamed = true
			k.c.endpoints.failed(a.endpoint, now) // until it answers, others are asked first
		}
	}
	a := &attempt{endpoint: e, began: now}
	if k.request.on != nil {
		a.on, k.request.on = k.request.on, nil
		a.began = a.on.since
	}
	k.running[e] = a
	k.attempts++
	k.tried[e] = true
	return a
}

// attempt makes an attempt, with an answer of its own.
func (k *calling) attempt(ctx context.Context, a *attempt, answer any) outcome {
	o := outcome{of: a}
	var into any
	if answer != nil {
		o.answer = reflect.New(reflect.TypeOf(answer).Elem())
		into = o.answer.Interface()
	}
	r := k.request
	r.on = a.on
	o.failure, o.next = k.c.attempt(ctx, a, r, into)
	return o
}

// answered reports whether an answer has begun to come.
func (k *calling) answered() bool {
	for _, a := range k.running {
		if a.answering.Load() {
			return true
		}
	}
	return false
}

// keepSeconds takes or returns places for attempts beside the first. It reports false if
// there is none.
func (k *calling) keepSeconds(n int) bool {
	for ; k.seconds > max(n, 0); k.seconds-- {
		<-k.c.seconds
	}
	for ; k.seconds < n; k.seconds++ {
		select {
		case k.c.seconds <- struct{}{}:
		default:
			return false
		}
	}
	return true
}

// pick returns whom to ask next, nil if all that may be asked are being asked.
func (k *calling) pick() *endpoint {
	if k.pinned != nil {
		return k.pinned
	}
	if k.request.on != nil {
		return k.request.on.endpoint
	}
	now := time.Now()
	e := k.c.endpoints.pick(k.tried, now)
	if e != nil {
		return e
	}
	clear(k.tried)
	for running := range k.running {
		k.tried[running] = true
	}
	if e = k.c.endpoints.pick(k.tried, now); e != nil {
		k.hopeless = true
	}
	return e
}

// failed notes a failed attempt, and returns the call's error if it leaves nothing to try.
func (k *calling) failed(ctx context.Context, f *failure) error {
	if k.last == nil || f.status != 0 || ctx.Err() == nil {
		k.last = f // an attempt that was only cut short tells less than the one before
		k.said = append(slices.DeleteFunc(k.said, func(old *failure) bool { return old.endpoint == f.endpoint }), f)
	}
	if f.applied {
		k.uncertain = true
	}
	if f.err.Code == wire.CodeClusterMismatch {
		k.another = f
	}
	if k.request.effect == once && f.final && !f.decides {
		k.refusal = f
	}
	if k.refusal != nil && !f.decides {
		if len(k.running) > 0 {
			return nil // these may have been executed
		}
		f, k.last = k.refusal, k.refusal
	}
	return k.settled(f)
}

// settled returns the call's error if its last attempt leaves nothing to try.
func (k *calling) settled(f *failure) error {
	switch {
	case k.request.effect == varies && k.uncertain:
		return k.unknown(f.cause)
	case f.final && k.uncertain && !f.decides:
		return k.unknown(f.cause)
	case f.final && f.err.Code == wire.CodeRequestIDExpired && k.request.retried:
		return k.unknown(f.cause)
	case f.final:
		return k.fail(f.err, f.cause)
	}
	if !f.hopeless {
		k.hopeless = false
	}
	if k.hopeless && !k.uncertain && len(k.running) == 0 && k.passed() {
		return k.fail(f.err, f.cause)
	}
	return nil
}

// passed reports whether every endpoint was tried in this pass.
func (k *calling) passed() bool {
	return k.pinned != nil || k.c.endpoints.pick(k.tried, time.Now()) == nil
}

// pause is how long to wait after a failure. Another endpoint is asked at once when this
// one could not be, or named the leader; where a node had nothing better to say than to
// wait, or all endpoints were tried, there is a pause.
func (k *calling) pause(next *endpoint) time.Duration {
	if k.pinned == nil && (next != nil && !k.tried[next] || k.last.elsewhere && !k.passed()) {
		return 0
	}
	d := k.c.backoffMax
	if k.pauses < 30 {
		d = min(k.c.backoffMin<<k.pauses, k.c.backoffMax)
	}
	k.pauses++
	d -= rand.N(d/2 + 1) //nolint:gosec // spreads callers; nobody gains by guessing it
	return max(d, k.last.after)
}

// telling is the failure that says most of why a call got no answer: what a node says of
// the cluster, or else the last one.
func (k *calling) telling() *failure {
	for _, f := range slices.Backward(k.said) {
		if f.status != 0 && f.err.Kind == wire.NotApplied {
			return f
		}
	}
	return k.last
}

// ended is the error of a call whose context ended.
func (k *calling) ended(cause error) error {
	if k.uncertain {
		return k.unknown(cause)
	}
	e := &wire.Error{Kind: wire.NotApplied, Code: wire.CodeDeadline, Message: "the context ended before the request could be sent"}
	if f := k.telling(); f != nil {
		e.Message = f.text() + "; then the context ended"
		if k.another != nil && k.another != f {
			e.Message += "; left out: " + k.another.text()
		}
		if f.err.Kind == wire.NotApplied {
			e.Code, e.Leader = f.err.Code, f.err.Leader
		}
	}
	e.RequestID = k.request.requestID
	return k.fail(e, cause)
}

// unknown is the error of a call that may have happened.
func (k *calling) unknown(cause error) error {
	e := &wire.Error{Kind: wire.Unknown, Code: wire.CodeOutcomeUnknown, RequestID: k.request.requestID}
	retry := "retry with the same request id"
	if k.request.effect == varies {
		retry = "ask for the members before trying again"
	}
	e.Message = fmt.Sprintf("the request may have been executed; %s", retry)
	if f := k.telling(); f != nil {
		e.Message += fmt.Sprintf("; an attempt ended as %s: %s", f.err.Code, f.text())
	}
	return k.fail(e, cause)
}

func (k *calling) fail(e *wire.Error, cause error) error {
	err := &Error{WireError: e, Attempts: k.attempts, cause: cause}
	if k.last != nil {
		err.Status, err.Endpoint = k.last.status, k.last.endpoint
	}
	return err
}
