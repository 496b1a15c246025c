package stall

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/sleep"
)

// Threshold is how long an operation must take to count as stalled. It is below the timeouts of checks and offers.
const Threshold = 5 * time.Second

// step is the unit in which Watch measures the time of an operation.
const step = Threshold / 20

// WarningPrefix begins each warning of Watch. Another machine looks for it in the messages of ssh, so it must not change.
const WarningPrefix = "treenode: warning: the file server or disk of "

// Error reports that an operation on a file has stalled.
type Error struct{ Path string }

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("the file server or disk of %s has not responded for more than %v", treeview.Printable(e.Path), Threshold)
}

// stalls records the stalled operations of this process.
var stalls = struct {
	sync.Mutex
	ongoing map[*Error]bool
	// latest is the stall that has ended last, at the time ended.
	latest *Error
	ended  time.Time
}{ongoing: map[*Error]bool{}}

// Watch begins an operation on the files at path, and returns the function that ends it. If the operation stalls,
// Watch writes one warning to warnings, which may block. Time in which the whole process does not run, as after Ctrl-Z
// or on a paused machine, does not make an operation stall.
func Watch(path string, warnings io.Writer) (done func()) {
	e := &Error{Path: path}
	operation, end := context.WithCancel(context.Background())
	timer := time.AfterFunc(step, func() {
		awaitInSteps(operation, Threshold-step)
		stalls.Lock()
		stalled := operation.Err() == nil
		if stalled {
			stalls.ongoing[e] = true
		}
		stalls.Unlock()
		if stalled {
			fmt.Fprintln(warnings, "treenode: warning:", e)
		}
	})
	return func() {
		timer.Stop()
		end()
		stalls.Lock()
		defer stalls.Unlock()
		if stalls.ongoing[e] {
			delete(stalls.ongoing, e)
			stalls.latest, stalls.ended = e, time.Now()
		}
	}
}

// awaitInSteps returns when the operation has ended, or after limit. A pause of the process counts as at most one step.
func awaitInSteps(operation context.Context, limit time.Duration) {
	for range limit / step {
		// An operation that only waits for a processor gets its turn first.
		runtime.Gosched()
		if !sleep.For(operation, step) {
			return
		}
	}
}

// Since returns an *Error if a watched operation of this process has been stalled at some time after t, or else nil.
func Since(t time.Time) error {
	stalls.Lock()
	defer stalls.Unlock()
	for e := range stalls.ongoing {
		return e
	}
	if stalls.ended.After(t) {
		return stalls.latest
	}
	return nil
}
