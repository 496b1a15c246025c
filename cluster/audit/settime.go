package audit

import (
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// A correction of the cluster time is a change with the operation setTimeOp. Its targets say by how much
// the time was moved and, if that is known, since when it had been wrong. If not, it has moved all times in
// the state. Earlier lines keep their dates.
const (
	setTimeOp   = "set_time"
	byTarget    = "by:"
	sinceTarget = "since:"
)

func (e *Entry) setTimeRecord(entry fsm.Entry) Record {
	r := Record{
		Kind: Change, Index: e.Index, Term: e.Term, Time: time.UnixMicro(int64(entry.At)).UTC(), Outcome: Applied,
		Ops: []string{setTimeOp}, Targets: []string{byTarget + (time.Duration(entry.Shift.By) * time.Microsecond).String()},
	}
	if since := entry.Shift.Since; since != 0 {
		r.Targets = append(r.Targets, sinceTarget+time.UnixMicro(int64(since)).UTC().Format(time.RFC3339Nano))
	}
	r.addChanges(e.Results[0].Touched)
	return r
}

// corrections holds the corrections that a scan from newest to oldest has passed, as long as they
// concern the lines that it reads.
type corrections []tree.Shift

// pass returns the corrected time of the next change, which is dated at. r is its record, or zero if the
// line is no correction.
func (c *corrections) pass(r *Record, at time.Time) time.Time {
	for i, s := range slices.Backward(*c) {
		if t := tree.Time(at.UnixMicro()); t >= s.Since {
			at = time.UnixMicro(int64(s.Apply(t))).UTC()
		} else {
			*c = slices.Delete(*c, i, i+1)
		}
	}
	if s, ok := r.shift(); ok {
		*c = append(*c, s)
	}
	return at
}

// shift returns the correction that a record describes, or false if it describes none.
func (r *Record) shift() (tree.Shift, bool) {
	if len(r.Targets) == 0 || !slices.Contains(r.Ops, setTimeOp) {
		return tree.Shift{}, false
	}
	by, err := time.ParseDuration(strings.TrimPrefix(r.Targets[0], byTarget))
	s := tree.Shift{By: tree.Time(by.Microseconds())}
	if err != nil || len(r.Targets) == 1 {
		return s, err == nil
	}
	since, err := time.Parse(time.RFC3339Nano, strings.TrimPrefix(r.Targets[1], sinceTarget))
	s.Since = tree.Time(since.UnixMicro())
	return s, err == nil
}

// parse returns the corrected time of a value in the change that the scan has passed last.
func (c *corrections) parse(value string) time.Time {
	parsed, _ := time.Parse(time.RFC3339, value) // the line's checksum vouches for the format
	t := tree.Time(parsed.UnixMicro())
	for _, s := range slices.Backward(*c) {
		t = s.Apply(t)
	}
	return time.UnixMicro(int64(t)).UTC()
}
