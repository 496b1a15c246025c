package client

import (
	"container/list"
	"context"
	"reflect"
	"sync"
)

// maxSeparateCalls is how many calls of a mirror's handlers may be pending before new ones
// are merged with them. Beyond it, the queue holds at most one more call for each object.
const maxSeparateCalls = 1 << 14

// callQueue holds the pending calls of a mirror's handlers.
type callQueue struct {
	ready chan struct{} // capacity 1

	mu     sync.Mutex
	calls  list.List                 // of *pendingCall
	latest map[callKey]*list.Element // the last pending call about each object
}

// callKey identifies an object. The zero value stands for the calls of OnSync.
type callKey struct {
	kind reflect.Type
	uuid string
}

type pendingCall struct {
	key callKey
	run func()
	// before is the *T that a change passes to its handler.
	before any
}

func newCallQueue() *callQueue {
	return &callQueue{ready: make(chan struct{}, 1), latest: map[callKey]*list.Element{}}
}

// queueChange queues a call of handler, unless that is nil or the object has not changed.
func queueChange[T any](q *callQueue, handler func(before, after *T), uuid string, before, after *T) {
	if handler == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	key := callKey{reflect.TypeFor[T](), uuid}
	earlier := q.mergeable(key)
	if earlier != nil {
		before, _ = callOf(earlier).before.(*T)
	}
	call := &pendingCall{key, func() { handler(before, after) }, before}
	switch {
	case reflect.DeepEqual(before, after):
		q.remove(earlier)
	case earlier != nil:
		earlier.Value = call // in its place, so that it stays ahead of a pending OnSync
	default:
		q.push(call)
	}
}

// queueSync queues a call of OnSync, unless that is nil.
func (q *callQueue) queueSync(handler func(error), err error) {
	if handler == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.remove(q.mergeable(callKey{}))
	q.push(&pendingCall{run: func() { handler(err) }})
}

// mergeable returns the last pending call about key if the queue is full, or else nil.
func (q *callQueue) mergeable(key callKey) *list.Element {
	if q.calls.Len() < maxSeparateCalls {
		return nil
	}
	return q.latest[key]
}

func callOf(e *list.Element) *pendingCall {
	c, _ := e.Value.(*pendingCall) // the list holds nothing else
	return c
}

func (q *callQueue) push(c *pendingCall) {
	q.latest[c.key] = q.calls.PushBack(c)
	select {
	case q.ready <- struct{}{}:
	default: // a wake-up is pending
	}
}

// remove removes and returns a call, or returns nil if e is nil.
func (q *callQueue) remove(e *list.Element) *pendingCall {
	if e == nil {
		return nil
	}
	c := callOf(e)
	q.calls.Remove(e)
	if q.latest[c.key] == e {
		delete(q.latest, c.key)
	}
	return c
}

// run makes the calls until ctx ends, or until done is closed and none is pending. Calls that
// remain are made by the next run.
func (q *callQueue) run(ctx context.Context, done <-chan struct{}) {
	for last := false; ctx.Err() == nil; {
		q.mu.Lock()
		c := q.remove(q.calls.Front())
		q.mu.Unlock()
		switch {
		case c != nil:
			c.run()
		case last:
			return
		default:
			select {
			case <-q.ready:
			case <-done:
				last = true
			}
		}
	}
}
