package audit

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Limits of one call of Hours.
const (
	// maxHoursEntries limits the consumers, allocations and providers that are tracked at a time.
	maxHoursEntries = 1 << 19
	// maxHoursGroups limits the sums.
	maxHoursGroups = 100_000
	// maxHoursGaps limits the gaps in a result. If there are more, the covered period is shortened.
	maxHoursGaps = 1000
)

// ErrTooManyGroups reports that a result of Hours would have too many sums.
var ErrTooManyGroups = errors.New("the result has more than 100,000 groups")

// HoursQuery selects what Hours sums.
type HoursQuery struct {
	// State is the state after the log entry Index. The audit log must be written up to Index.
	State *tree.State
	Index uint64
	// Now is the cluster's time, up to which the claims in State count.
	Now time.Time
	// Since and Until delimit the period. A zero Until means Now.
	Since, Until time.Time
	// Class is the resource class to sum.
	Class string
	// Group maps a full key to the key of the sum that it is added to. It returns false to leave those
	// hours out.
	Group func(HoursKey) (HoursKey, bool)
	// Visit, if set, is called for every span that is summed, regardless of Group, and for every span of capacity. The
	// order is undefined.
	Visit func(HoursSpan)
	// Deadline, if set, is when to stop reading. The result then covers a shorter period.
	Deadline time.Time
}

// HoursKey holds the fields by which hours are grouped. Unknown values are empty.
type HoursKey struct {
	// User is the consumer's user or, if it has none, its login name.
	User    string
	Project string
	// Model is the GPU's short name; see package gpu.
	Model string
}

// HoursResult is the result of Hours.
type HoursResult struct {
	// Since and Until delimit the period that the sums cover. If the requested period ends before the
	// oldest change that was read, both are the time of that change.
	Since, Until time.Time
	// Stopped is set if a limit, rather than the start of the audit log, shortened the period.
	Stopped bool
	// Hours is amount × time, in hours.
	Hours map[HoursKey]float64
	// Gaps are the gaps that touch the period, oldest first.
	Gaps []HoursGap
}

// HoursGap is a period for which the audit log lacks changes. Claims that began or ended in it count
// only for the time that they are known to have run.
type HoursGap struct {
	From, To time.Time
	// Truncated means that one command changed more than its line lists.
	Truncated bool
}

// Hours sums amount × time of the allocations of one class.
//
// It starts from the state and undoes the recorded changes, newest first. So it needs no record of a
// claim's start, reads only the period, and its memory depends on the claims that existed at one time.
// After a gap it reads on beyond the period, to find the claims that ended in the gap. A restore
// is such a gap: the files of the earlier cluster count too.
//
// The error is ErrTooManyGroups, or as for Search.
func Hours(ctx context.Context, dir string, q HoursQuery) (HoursResult, error) {
	if q.Until.IsZero() || q.Until.After(q.Now) {
		q.Until = q.Now
	}
	s := hoursScan{ledger: newLedger(q), oldest: q.Now, hints: [][]byte{
		[]byte(`"` + q.Class + `"`), []byte(`"field":"user"`), []byte(`"field":"project"`), []byte(`"field":"login"`), []byte(moreChanges),
		[]byte(setTimeOp),
	}}
	if err := s.addState(ctx); err != nil {
		return HoursResult{}, err
	}
	if _, err := runSearch(ctx, dir, filter{visit: s.visit, replaced: s.replaced}); err != nil {
		return HoursResult{}, err
	}
	s.undoLarge()
	return s.result()
}

// hoursScan passes the lines of an audit log to a ledger, newest first.
type hoursScan struct {
	*ledger
	// hints are substrings for skipping lines cheaply: a line that lists changed values concerns the
	// ledger only if it contains one of them.
	hints [][]byte
	// started is set once the scan has skipped the lines that are newer than the query's state.
	started bool
	// oldest is the time of the last change visited.
	oldest time.Time
	// inGap is set if the scan has passed a gap, but not yet the change before it.
	inGap bool
	// inRestore is set if that gap is a restore.
	inRestore bool
	// backup is the last command before the lines of the cluster being scanned, if those name it.
	backup  commandID
	stopped bool
	// large is the last change visited, if its line is incomplete. parts are the lines with all its
	// values that were visited since, last first.
	large *Record
	parts [][]Value
}

// replaced passes from the first line of a cluster to the last of the one before it.
func (s *hoursScan) replaced() {
	s.undoLarge()
	if !s.inRestore { // a cluster without changes is part of its successor's gap
		s.passRestore(s.oldest, s.backup)
		if s.backup.request != "" {
			s.hints = append(s.hints, []byte(s.backup.request))
		}
	}
	s.backup = commandID{}
	s.started, s.inGap = true, true
	s.inRestore = true
	s.corrections = nil // the earlier cluster had its own time
}

// addPart processes a line of kind more. It ignores those of other commands, which a crash can leave.
func (s *hoursScan) addPart(line []byte) error {
	if s.large == nil {
		return nil
	}
	r, _, _, err := parseLine(line)
	if err != nil || r.Index != s.large.Index || r.Command != s.large.Command || r.Part == nil || r.Part[0] != r.Part[1]-len(s.parts) {
		return err
	}
	s.parts = append(s.parts, r.Changes)
	if r.Part[0] == 1 {
		slices.Reverse(s.parts)
		s.undo(slices.Concat(s.parts...), s.oldest)
		s.large, s.parts = nil, nil
	}
	return nil
}

// undoLarge undoes what is known of a change that has no further lines, as an older version wrote it.
func (s *hoursScan) undoLarge() {
	if s.large == nil {
		return
	}
	if s.large.lacksAllocations() {
		s.gaps = append(s.gaps, HoursGap{From: s.oldest, To: s.oldest, Truncated: true})
	}
	s.undo(s.large.Changes, s.oldest)
	s.large, s.parts = nil, nil
}

// exceedsLimits reports whether the scan has used up its memory or its time.
func (s *hoursScan) exceedsLimits() bool {
	if len(s.gaps) >= maxHoursGaps || s.entries > maxHoursEntries || len(s.sums) > maxHoursGroups {
		return true
	}
	return !s.q.Deadline.IsZero() && time.Now().After(s.q.Deadline)
}

// visit processes one line, and reports whether the scan is done.
func (s *hoursScan) visit(line []byte) (done bool, err error) {
	if isKind(line, more) {
		return false, s.addPart(line)
	}
	s.undoLarge()
	at, isChange := changeTime(line)
	var r Record
	if !isChange || !s.started || s.mustParse(line) {
		if r, _, _, err = parseLine(line); err != nil {
			return false, err
		}
	}
	relevantGap := r.Kind == Gap && r.Gap != nil && (s.started || r.Gap[0] <= s.q.Index)
	if r.Kind == Rewound || relevantGap {
		s.started = true
		s.inGap = true
	}
	if r.LastRequest != "" {
		s.backup = commandID{r.LastRequest, r.LastIndex}
	}
	tooNew := !s.started && r.Index > s.q.Index
	if !isChange || tooNew {
		return false, nil
	}
	s.stopped = s.exceedsLimits()
	if s.stopped {
		return true, nil
	}
	at = earlier(s.corrections.pass(&r, at), s.oldest) // a restore can set the log's time back
	if s.inGap {
		s.gaps = append(s.gaps, HoursGap{From: at, To: s.oldest})
	}
	if s.inRestore {
		s.extendHoldings(at)
	}
	s.inGap, s.inRestore = false, false
	s.started, s.oldest = true, at
	if at.Before(s.q.Since) && len(s.gaps) == 0 {
		return true, nil
	}
	s.passCommand(commandID{r.RequestID, r.Index})
	switch {
	case r.Outcome != Applied || r.Replayed:
	case r.MoreChanges > 0 || r.lacksAllocations():
		s.large = new(r)
	default:
		s.undo(r.Changes, at)
	}
	return false, nil
}

// mustParse reports whether the line of a change must be parsed.
func (s *hoursScan) mustParse(line []byte) bool {
	return !bytes.Contains(line, []byte(`"changes":`)) || bytes.Contains(line, []byte(modelHint)) ||
		slices.ContainsFunc(s.hints, func(hint []byte) bool { return bytes.Contains(line, hint) })
}

// changeTime returns the time of a line of kind Change, without parsing the rest of the line.
func changeTime(line []byte) (at time.Time, ok bool) {
	if !isKind(line, Change) {
		return at, false
	}
	_, rest, _ := bytes.Cut(line, []byte(`"time":"`))
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	return at, at.UnmarshalText(text) == nil
}

// lacksAllocations reports whether the command may have changed allocations that the line does not list.
func (r *Record) lacksAllocations() bool {
	has := func(op tree.Op) bool { return slices.Contains(r.Ops, op.Kind()) }
	if r.MoreChanges > 0 {
		return has(tree.Claim{}) || has(tree.Release{}) || has(tree.ReleaseClean{}) || has(tree.EndHolds{}) || has(tree.Reshape{})
	}
	return len(r.Changes) == 0 && has(tree.Claim{}) // written before lines had values
}

func (s *hoursScan) result() (HoursResult, error) {
	since := later(s.q.Since, s.oldest)
	s.closeAll(since)
	if len(s.sums) > maxHoursGroups {
		return HoursResult{}, ErrTooManyGroups
	}
	result := HoursResult{Since: since, Until: later(since, s.q.Until), Stopped: s.stopped && since.After(s.q.Since), Hours: s.sums}
	for key, micros := range s.sums {
		s.sums[key] = micros / float64(time.Hour/time.Microsecond)
	}
	for _, g := range slices.Backward(s.gaps) {
		if g.Truncated && g.To.Equal(since) {
			continue // what the line omits matters only for the time before it
		}
		if !g.To.Before(since) && !g.From.After(s.q.Until) {
			result.Gaps = append(result.Gaps, g)
		}
	}
	return result, nil
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
