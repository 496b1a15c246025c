package audit

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"time"
)

// Report summarizes a chain up to its first broken line.
type Report struct {
	Dir     string `json:"dir"`
	Node    string `json:"node"`
	Cluster string `json:"cluster"`
	Files   int    `json:"files"`
	Lines   int    `json:"lines"`
	Changes int    `json:"changes"`
	// Begins is the first file, and After is its predecessor, which was pruned.
	// After is empty if the chain is complete from its first line.
	Begins string `json:"begins,omitempty"`
	After  string `json:"after,omitempty"`
	// First and Last are the indexes of the first and last entries. From and To are
	// the times of the first and last entries that have one.
	First uint64    `json:"first_index,omitempty"`
	Last  uint64    `json:"last_index,omitempty"`
	From  time.Time `json:"from,omitzero"`
	To    time.Time `json:"to,omitzero"`
	// Gaps are the ranges of entries that were not applied individually.
	Gaps [][2]uint64 `json:"gaps,omitempty"`
	// Torn counts truncated lines, and Rewound counts restores and recoveries.
	Torn    int `json:"torn,omitempty"`
	Rewound int `json:"rewound,omitempty"`
	// Unfinished means that the last line is incomplete: it is being written, or
	// was torn.
	Unfinished bool `json:"unfinished,omitempty"`
	// LastLine is the SHA-256 of the last line. Stored elsewhere, it can later
	// prove that nothing up to that line has changed.
	LastLine string `json:"last_line,omitempty"`
	// Broken is the first line that fails verification, or nil.
	Broken *Broken `json:"broken,omitempty"`

	history int    // number of the line after which the latest history starts
	from    uint64 // the first complete index of that history
	to      uint64 // its last index
}

// Broken is a line that fails verification.
type Broken struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Reason string `json:"reason"`
}

// Verify checks the chain in dir. It returns an error only for I/O failures; the
// report describes problems with the chain.
func Verify(dir string) (Report, error) {
	r := Report{Dir: dir}
	for line, err := range Lines(dir) {
		var broken *BrokenError
		switch {
		case errors.As(err, &broken):
			r.Broken = &Broken{broken.File, broken.Line, broken.Reason.Error()}
			return r, nil
		case err != nil:
			return r, err
		}
		r.add(&line)
	}
	return r, nil
}

func (r *Report) add(l *Line) {
	r.Lines++
	rec := &l.Record
	r.Unfinished = l.Unfinished > 0
	r.LastLine = l.sum
	switch rec.Kind {
	case Begin:
		r.Files++
		if r.Files == 1 {
			r.Begins, r.After = l.File, rec.Continues
		}
		if r.Cluster != rec.Cluster || r.Files == 1 {
			r.history = r.Lines
			r.from = rec.Index + 1
			r.Gaps = nil
		}
		r.Node, r.Cluster = rec.Node, rec.Cluster
	case Gap:
		if rec.Gap != nil {
			r.Gaps = append(r.Gaps, *rec.Gap)
		}
	case Torn:
		r.Torn++
	case Rewound:
		r.Rewound++
		r.history, r.from = r.Lines, rec.Index+1
	case Change, Members, JoinToken:
		if rec.Kind == Change {
			r.Changes++
		}
		if r.First == 0 {
			r.First = rec.Index
		}
		r.Last = rec.Index
		if !rec.Time.IsZero() { // changes of the members have no time
			r.From, r.To = cmp.Or(r.From, rec.Time), rec.Time
		}
	case Through, Request, more:
	}
	r.to = rec.Index
}

// Difference is the first entry in which two audit logs differ.
type Difference struct {
	Index   uint64 `json:"index"`
	Command int    `json:"command"`
	// A and B are the record in each log, or nil if it has none.
	A *Record `json:"a,omitempty"`
	B *Record `json:"b,omitempty"`
}

// Comparison is the result of comparing two valid chains.
type Comparison struct {
	// From and To are the range of indexes that both have. From exceeds To if there
	// are none.
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	// Lines is the number of identical lines.
	Lines int `json:"lines"`
	// Difference is the first difference, or nil.
	Difference *Difference `json:"difference,omitempty"`
}

var errClusters = errors.New("the audit logs belong to different clusters")

// Compare compares two audit logs, given their reports from Verify. It starts at
// the most recent rewind or change of cluster.
func Compare(a, b Report) (Comparison, error) {
	if a.Broken != nil || b.Broken != nil {
		return Comparison{}, errors.New("cannot compare an audit log whose hash chain is broken")
	}
	if a.Cluster != b.Cluster {
		return Comparison{}, errClusters
	}
	c := Comparison{From: max(a.from, b.from), To: min(a.to, b.to)}
	inGap := func(index uint64) bool {
		for _, g := range append(append([][2]uint64(nil), a.Gaps...), b.Gaps...) {
			if g[0] <= index && index <= g[1] {
				return true
			}
		}
		return false
	}
	nextA, stopA := iter.Pull2(replicatedLines(a, c, inGap))
	defer stopA()
	nextB, stopB := iter.Pull2(replicatedLines(b, c, inGap))
	defer stopB()
	for {
		x, errX, okX := nextA()
		y, errY, okY := nextB()
		switch {
		case errX != nil || errY != nil:
			return c, errors.Join(errX, errY)
		case !okX && !okY:
			return c, nil
		case okX && okY && bytes.Equal(x.content, y.content):
			c.Lines++
			continue
		case okX && !okY && x.Record.Index == c.To, okY && !okX && y.Record.Index == c.To:
			return c, nil // the rest of the newest entry is still being written
		}
		d := &Difference{}
		before := func(p, q *Line) bool {
			if p.Record.Index != q.Record.Index {
				return p.Record.Index < q.Record.Index
			}
			return p.Record.Command < q.Record.Command
		}
		if okX && (!okY || !before(&y, &x)) {
			d.A = &x.Record
			d.Index = x.Record.Index
			d.Command = x.Record.Command
		}
		if okY && (!okX || !before(&x, &y)) {
			d.B = &y.Record
			d.Index = y.Record.Index
			d.Command = y.Record.Command
		}
		c.Difference = d
		return c, nil
	}
}

// replicatedLines yields the lines in the compared range that every node must have.
func replicatedLines(r Report, c Comparison, inGap func(uint64) bool) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		number := 0
		for l, err := range Lines(r.Dir) {
			if err != nil {
				yield(l, err)
				return
			}
			number++
			k, index := l.Record.Kind, l.Record.Index
			replicated := k == Change || k == Members || k == JoinToken
			if number <= r.history || !replicated || index < c.From || index > c.To || inGap(index) {
				continue
			}
			if !yield(l, nil) {
				return
			}
		}
	}
}
