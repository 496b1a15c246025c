package logstore

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// Op names an operation of the store, for errors and for Options.Observe.
type Op string

// The operations that access the disk.
const (
	OpOpen        Op = "Open"
	OpGetLog      Op = "GetLog"
	OpStoreLogs   Op = "StoreLogs"
	OpDeleteRange Op = "DeleteRange"
	OpGet         Op = "Get"
	OpSet         Op = "Set"
	OpScrub       Op = "Scrub"
	OpClose       Op = "Close"
)

// changesDisk reports whether the operation writes.
func (o Op) changesDisk() bool { return o == OpStoreLogs || o == OpDeleteRange || o == OpSet }

// openTimeoutFactor multiplies the stall timeout for Open. Open reads the structure
// of the whole log, and delays no work that another node could take over.
const openTimeoutFactor = 12

// watchdog detects stalled calls, and reports failures to the store's owner. The
// zero value is not usable.
type watchdog struct {
	path      string
	timeout   time.Duration
	observe   func(Op, time.Duration)
	onFailure func(error)
	onStall   func(*StallError) // runs before onFailure; may be nil

	// There is one Once per kind of failure. A second failure of a kind blocks
	// until onFailure has returned for the first, because Raft may panic on the
	// error and must not see it before the owner has.
	stallOnce, writeOnce, corruptOnce sync.Once

	sawCorruption atomic.Bool // a CorruptError has occurred
}

// inFlightCall is a call that the watchdog is timing.
type inFlightCall struct {
	op    Op
	start time.Time
	timer *time.Timer
}

func (w *watchdog) begin(op Op) inFlightCall {
	start, timeout := time.Now(), w.timeout
	if op == OpOpen {
		timeout *= openTimeoutFactor
	}
	return inFlightCall{op: op, start: start, timer: time.AfterFunc(timeout, func() {
		err := &StallError{Path: w.path, Op: op, After: time.Since(start)}
		if w.onStall != nil {
			w.onStall(err)
		}
		w.notifyOnce(&w.stallOnce, err)
	})}
}

func (w *watchdog) end(f inFlightCall) {
	f.timer.Stop()
	if w.observe != nil {
		w.observe(f.op, time.Since(f.start))
	}
}

func (w *watchdog) notifyOnce(once *sync.Once, err error) {
	once.Do(func() {
		if w.onFailure != nil {
			w.onFailure(err)
		}
	})
}

// reportCorrupt reports err to the owner and returns it.
func (w *watchdog) reportCorrupt(err *CorruptError) error {
	w.sawCorruption.Store(true)
	w.notifyOnce(&w.corruptOnce, err)
	return err
}

// panicError is a panic in the database library, or a memory fault in its mapped
// file, caused by truncation or a read error of the medium.
type panicError struct{ value any }

func (e *panicError) Error() string { return fmt.Sprintf("the database library panicked: %v", e.value) }

// catchPanic runs f and converts a panic or a memory fault into an error. The
// library trusts the structure of its file, so corruption there surfaces as one of
// the two.
func catchPanic(f func() error) (err error) {
	old := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(old)
		if p := recover(); p != nil {
			err = &panicError{value: p}
		}
	}()
	return f()
}
