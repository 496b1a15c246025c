package roster

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// advanceDelay is how long the clocks must stay ahead before the cluster time is set to them.
	advanceDelay = 5 * time.Minute
	// drainDelay lets entries that already have a stamp reach the log before the time is set back.
	drainDelay = 200 * time.Millisecond
)

// WriteEntry appends an entry of the given level if all members support it, and returns once the entry
// is applied locally.
type WriteEntry func(ctx context.Context, level int, entry func(at tree.Time) []byte) (uint64, error)

// CorrectTime sets the cluster time to the clocks where slewing would take too long, until ctx is
// canceled, which happens when leadership ends. The time goes back as soon as the clocks take back a step
// that it made with them, and forward when they have been ahead for advanceDelay, or have just recovered
// from being behind the log. A majority of the clocks must agree. level returns the log's level; below
// fsm.LevelLab the time is only slewed.
func (r *Roster) CorrectTime(ctx context.Context, level func() int, write WriteEntry) {
	aheadSince, ahead := time.Now(), tree.Time(0) // since when the clocks have been that far ahead
	failing := false
	for range signal.Every(time.Second, ctx.Done()) {
		view := r.View()
		now, _ := r.Time()
		offset, agreed, behindAt := r.time.comparison()
		if !agreed {
			offset = 0
		}
		if offset <= fsm.TimeTolerance || duration(offset-ahead).Abs() > duration(fsm.TimeTolerance) {
			aheadSince, ahead = time.Now(), offset
		}
		var err error
		switch waited := time.Since(aheadSince); {
		case level() < fsm.LevelLab:
		case view.LastTimeSet().By < 0 && view.LogTime() > now+fsm.TimeTolerance:
			// An entry with a stamp of the wrong time came after the correction.
			_, err = write(ctx, fsm.LevelLab, func(at tree.Time) []byte { return fsm.EncodeSetTime(at, view.ShiftLate(at)) })
		case offset < -fsm.TimeTolerance:
			if shift, ok := view.ShiftBack(now, now+offset); ok {
				err = r.setTime(ctx, shift, write)
			}
		case offset > fsm.TimeTolerance && (waited >= advanceDelay || time.Since(behindAt) < advanceDelay):
			err = r.setTime(ctx, view.ShiftForward(now, now+offset, now-tree.Time(waited.Microseconds())), write)
		}
		if err != nil && ctx.Err() == nil && !failing {
			r.Log.Warn("cannot adjust the cluster time to the nodes' clocks; will retry", "error", err)
		}
		failing = err != nil
	}
}

// setTime writes a KindSetTime entry. Every node, including this one, changes its time when it applies
// the entry.
func (r *Roster) setTime(ctx context.Context, shift tree.Shift, write WriteEntry) error {
	// One entry of the old time after this one would undo a step back, so stamps go back first. Until
	// the entry is applied, the log's time then stands still.
	back := min(shift.By, 0)
	r.time.holdBack(back)
	defer r.time.holdBack(0)
	select {
	case <-time.After(drainDelay):
	case <-ctx.Done():
		return ctx.Err()
	}
	_, err := write(ctx, fsm.LevelLab, func(at tree.Time) []byte { return fsm.EncodeSetTime(at+shift.By-back, shift) })
	if err == nil {
		r.Log.Warn("adjusted the cluster time to the nodes' clocks", "by", duration(shift.By).Round(time.Second))
	}
	return err
}
