package load

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
)

const (
	// replayPercent is the percentage of calls that resend a completed write.
	replayPercent = 6
	// minReplayAge is the minimum age of a resent write. maxCompleted caps the writes that a client
	// remembers: about ten seconds' worth, far fewer than the store remembers.
	minReplayAge = time.Second
	maxCompleted = 200
)

// completedWrite is a write, its response and its request ID.
type completedWrite struct {
	op *check.Op
	id string
}

// remember keeps a completed write for replay.
func (w *worker) remember(o *check.Op, id string) {
	if !o.Written() { // the store remembers only what is in its log
		return
	}
	if len(w.completed) == maxCompleted {
		w.completed = slices.Delete(w.completed, 0, 1)
	}
	w.completed = append(w.completed, completedWrite{o, id})
}

// replay resends an old write with its original request ID to any node, as a client that lost the
// response would. It must get the same response and change nothing; a second execution would also show
// up as an unexplained revision. replay reports whether there was a write to resend.
func (w *worker) replay() bool {
	now := w.config.Recorder.Now()
	old := 0
	for old < len(w.completed) && w.completed[old].op.Return < now-minReplayAge.Nanoseconds() {
		old++
	}
	if old == 0 {
		return false
	}
	original := w.completed[w.r.IntN(old)]
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if at := w.r.IntN(len(w.config.Endpoints)); w.config.Running(at) {
		ctx, cancel = context.WithTimeout(client.WithEndpoint(ctx, w.config.Endpoints[at]), pinnedTimeout)
		defer cancel()
	}
	o := &check.Op{Client: w.number, Kind: original.op.Kind, Args: original.op.Args, Call: now}
	err := send(client.WithRequestID(ctx, original.id), w.client, o)
	o.Return = w.config.Recorder.Now()
	if differs := replayMismatch(original.op, o, err); differs != "" {
		w.config.Recorder.keep(&w.config.Recorder.strange, fmt.Sprintf("request %s, sent again, %s:\n  first %s\n  again %s", original.id, differs, original.op, o))
	}
	return true
}

// replayMismatch describes how a replay's response differs from the original. It returns "" if they
// match or there was no response.
func replayMismatch(first, replayed *check.Op, err error) string {
	switch {
	case err == nil:
		replayed.Outcome = check.OK
	case client.IsRejected(err):
		replayed.Outcome, replayed.Code = check.Rejected, string(client.CodeOf(err))
	default:
		return ""
	}
	switch {
	case replayed.Outcome != first.Outcome || replayed.Code != first.Code:
		return "gets a different response"
	case replayed.Index != first.Index || replayed.Revision != first.Revision || !slices.Equal(replayed.Reported, first.Reported):
		return "shows another change"
	case err == nil && !replayed.Replayed:
		return "is not marked as replayed"
	}
	return ""
}
