package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/treenode/treenode/scripts/faults/check"
)

// statistics aggregates many runs.
type statistics struct {
	Faults []*faultStatistics `json:"faults"` // by name
	// Deposed counts the reads while the leader was paused or cut off.
	Deposed deposedReads `json:"deposed"`
	// Deletions is the sum over all runs.
	Deletions deletions `json:"deletions"`
	// Others are the runs that did not pass.
	Others []otherRun `json:"not_passed,omitempty"`
	// Broken lists the percentile bounds that were violated.
	Broken []string `json:"broken,omitempty"`

	writeGaps, catchUps map[string][]recovery // by fault
}

// faultStatistics is one fault's table row. A run with several faults counts under "mix", and its
// injections count under each fault.
type faultStatistics struct {
	Fault      string `json:"fault"`
	Runs       int    `json:"runs"`
	Passed     int    `json:"passed"`
	Failed     int    `json:"failed"`
	Undecided  int    `json:"undecided"`
	Invalid    int    `json:"invalid"`
	Injected   int    `json:"injected"`
	Refused    int    `json:"refused,omitempty"` // transfers that did not happen
	Operations int    `json:"operations"`
	// Disturbed counts recoveries that were not measured because the machine was busy. Never counts
	// those that did not finish.
	Disturbed int `json:"disturbed,omitempty"`
	Never     int `json:"never,omitempty"`
	// WriteGap is the longest time without an acknowledged write. Recovered is the time from the healing
	// until all nodes had caught up.
	WriteGap  distribution `json:"no_write"`
	Recovered distribution `json:"well"`
}

// distribution summarizes a set of durations.
type distribution struct {
	Count int           `json:"count"`
	P50   time.Duration `json:"p50_nanos"`
	P99   time.Duration `json:"p99_nanos"`
	Max   time.Duration `json:"max_nanos"`
	Seed  uint64        `json:"slowest_seed"`
}

// recovery is one measured time.
type recovery struct {
	took time.Duration
	seed uint64
}

// otherRun is a run that did not pass.
type otherRun struct {
	Seed    uint64 `json:"seed"`
	Nodes   int    `json:"nodes"`
	Fault   string `json:"fault"`
	Outcome string `json:"outcome"`
	Why     string `json:"why"` // the first reason
}

// deposedReads counts linearizable reads served from when the leader was paused or partitioned until
// recovery. The history check reports any that were stale.
type deposedReads struct {
	Faults int `json:"faults"`
	// Others counts reads served by a node other than the newest leader; Former counts those among them
	// served by the deposed leader.
	Others int `json:"by_others"`
	Former int `json:"by_the_former_leader"`
	Stale  int `json:"stale"` // number of stale reads found
}

// manyRecoveries is the number of samples needed to check a percentile bound.
const manyRecoveries = 50

// statisticsOf aggregates runs. of returns a fault's bounds.
func statisticsOf(runs []*report, of func(fault string) bounds) *statistics {
	s := &statistics{writeGaps: map[string][]recovery{}, catchUps: map[string][]recovery{}}
	for _, p := range runs {
		s.add(p, of)
		s.Deletions.add(p.Deletions)
	}
	for _, f := range s.Faults {
		f.WriteGap, f.Recovered = distributionOf(s.writeGaps[f.Fault]), distributionOf(s.catchUps[f.Fault])
		s.judge(f, of(f.Fault))
	}
	slices.SortFunc(s.Faults, func(a, b *faultStatistics) int { return cmp.Compare(a.Fault, b.Fault) })
	return s
}

// fault returns a fault's row, creating it if needed.
func (s *statistics) fault(name string) *faultStatistics {
	for _, f := range s.Faults {
		if f.Fault == name {
			return f
		}
	}
	f := &faultStatistics{Fault: name}
	s.Faults = append(s.Faults, f)
	return f
}

func (s *statistics) add(p *report, of func(fault string) bounds) {
	f := s.fault(p.Plan.label())
	f.Runs++
	f.Operations += p.History.Operations
	switch p.Outcome {
	case passed:
		f.Passed++
	case failed:
		f.Failed++
	case undecided:
		f.Undecided++
	default:
		f.Invalid++
	}
	if p.Outcome != passed {
		s.Others = append(s.Others, otherRun{p.Plan.Seed, p.Plan.Nodes, p.Plan.label(), p.Outcome, p.why()})
	}
	for _, b := range p.Bands {
		f := s.fault(b.Fault)
		f.Injected++
		if b.deposes() {
			s.Deposed.Faults++
			s.Deposed.Others += b.OtherReads
			s.Deposed.Former += b.FormerReads
		}
		switch {
		case b.Recovered == 0 || b.Wrote == 0:
			f.Never++
		case b.Refused:
			f.Refused++
		case b.Late > allowedLag(of(b.Fault).withDefaults().writeGap):
			f.Disturbed++
		default:
			s.writeGaps[b.Fault] = append(s.writeGaps[b.Fault], recovery{b.Gap, p.Plan.Seed})
			s.catchUps[b.Fault] = append(s.catchUps[b.Fault], recovery{b.catchUpTime(), p.Plan.Seed})
		}
	}
	for _, found := range p.Findings {
		if found.Rule == check.RuleStale {
			s.Deposed.Stale++
		}
	}
}

// why returns the first reason for the outcome.
func (p *report) why() string {
	switch {
	case len(p.Findings) > 0:
		return string(p.Findings[0].Rule)
	case p.History.Undecided:
		return "the check of the history ran out of time"
	case len(p.Reasons) > 0:
		return p.Reasons[0]
	}
	return ""
}

// distributionOf sorts and summarizes recovery times.
func distributionOf(all []recovery) distribution {
	if len(all) == 0 {
		return distribution{}
	}
	slices.SortFunc(all, func(a, b recovery) int { return cmp.Or(cmp.Compare(a.took, b.took), cmp.Compare(a.seed, b.seed)) })
	// Nearest-rank percentile.
	at := func(share float64) time.Duration {
		return all[max(1, int(math.Ceil(share*float64(len(all)))))-1].took
	}
	last := all[len(all)-1]
	return distribution{Count: len(all), P50: at(0.5), P99: at(0.99), Max: last.took, Seed: last.seed}
}

// judge checks the percentile bounds if there are enough samples.
func (s *statistics) judge(f *faultStatistics, limit bounds) {
	if f.WriteGap.Count < manyRecoveries {
		return
	}
	for _, c := range []struct {
		name          string
		actual, limit time.Duration
	}{{"p50", f.WriteGap.P50, limit.p50}, {"p99", f.WriteGap.P99, limit.p99}} {
		if c.limit > 0 && c.actual > c.limit {
			s.Broken = append(s.Broken, fmt.Sprintf("%s: %s of %d write gaps is %v, the bound is %v",
				f.Fault, c.name, f.WriteGap.Count, seconds(c.actual), c.limit))
		}
	}
}

// total adds up the rows.
func (s *statistics) total() faultStatistics {
	t := faultStatistics{Fault: "all"}
	for _, f := range s.Faults {
		t.Runs += f.Runs
		t.Passed += f.Passed
		t.Failed += f.Failed
		t.Undecided += f.Undecided
		t.Invalid += f.Invalid
		t.Injected += f.Injected
		t.Operations += f.Operations
	}
	return t
}

// maxInvalidOneIn allows one run in four to be invalid.
const maxInvalidOneIn = 4

// code is the exit code for all runs.
func (s *statistics) code() int {
	t := s.total()
	switch {
	case t.Failed > 0 || len(s.Broken) > 0:
		return exitFailed
	case t.Undecided > 0 || t.Invalid*maxInvalidOneIn > t.Runs:
		return exitUndecided
	}
	return 0
}
