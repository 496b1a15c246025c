package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/scripts/faults/check"
)

// report is the result of one run.
type report struct {
	Plan     plan            `json:"plan"`
	Outcome  string          `json:"outcome"`
	Reasons  []string        `json:"reasons,omitempty"` // why the run is invalid
	Findings []check.Finding `json:"findings,omitempty"`
	History  check.Verdict   `json:"history"`
	Bands    []*injection    `json:"faults"`
	// Warm, Healed and Done are the end times of the phases, in nanoseconds.
	Warm   int64 `json:"warm"`
	Healed int64 `json:"healed"`
	Done   int64 `json:"done"`
	// The rates are in operations per second and exclude those without a response.
	RateBefore float64 `json:"rate_before"`
	RateDuring float64 `json:"rate_during"`
	RateAfter  float64 `json:"rate_after"`
	// NotApplied counts calls that certainly did not happen.
	NotApplied int `json:"not_applied"`
	// Reported counts the changes that watchers received; ListedAgain counts how often one had to relist.
	Reported    int `json:"told"`
	ListedAgain int `json:"listed_again"`
	// Served counts the claims that went through the queue, Limited those that named their
	// provider and were rejected for their project's limit.
	Served  int `json:"served"`
	Limited int `json:"limited"`
	// Amended counts the acknowledged amendments, and Moved the moves among them.
	Amended int `json:"amended"`
	Moved   int `json:"moved"`
	// Deletions counts what the nodes have logged.
	Deletions deletions `json:"deletions"`
	// Internal lists the internal errors that nodes returned.
	Internal []string `json:"internal,omitempty"`
	// Unread lists injected corruption that no node noticed because none read it again.
	Unread []string `json:"unread_damage,omitempty"`
	// Late is the driver's largest scheduling delay.
	Late time.Duration `json:"driver_late_nanos"`

	samples []statusSample
	ops     []*check.Op
	late    *lagProbe
}

func (p *report) addFinding(rule, text string) {
	p.Findings = append(p.Findings, check.Finding{Rule: check.Rule(rule), Text: text})
}

// minRateSeconds is the shortest period for which a rate is meaningful.
const minRateSeconds = 0.5

// lost returns how much of the time from begin to end had no quorum, counting from each such fault to
// the first write after it.
func (p *report) lost(begin, end int64) (sum int64) {
	for _, b := range p.Bands {
		if !b.QuorumLost {
			continue
		}
		over := b.Wrote
		if over == 0 {
			over = end
		}
		sum += max(0, min(over, end)-max(b.Begin, begin))
	}
	return sum
}

// measure computes the rates and recoveries.
func (p *report) measure() {
	rate := func(begin, end int64) float64 {
		seconds := float64(end-begin-p.lost(begin, end)) / 1e9
		n := 0
		for _, o := range p.ops {
			if o.Outcome != check.Unknown && o.Return >= begin && o.Return < end {
				n++
			}
		}
		if seconds < minRateSeconds {
			return minRate // too little time with a quorum to judge
		}
		return float64(n) / seconds
	}
	p.RateBefore = rate(0, p.Warm)
	p.RateDuring = rate(p.Warm, p.Healed)
	p.RateAfter = rate(p.Healed, p.Done)
	var writes []int64
	for _, o := range p.ops {
		if o.Written() {
			writes = append(writes, o.Return)
		}
	}
	slices.Sort(writes)
	for _, b := range p.Bands {
		b.Gap = b.gapIn(writes)
		b.Late = p.late.within(b.Begin, b.end())
	}
	p.Late = p.late.within(0, p.Done)
}

// from returns the earliest time at which writes can be expected again.
func (b *injection) from() int64 {
	if b.QuorumLost {
		return b.Healed
	}
	return b.Injected
}

// gapIn returns the longest time without an acknowledged write, given sorted acknowledgement times. It
// counts from when the fault was fully injected, because partitioning many nodes takes a while.
func (b *injection) gapIn(writes []int64) time.Duration {
	begin, end := b.from(), b.end()
	gap, last := int64(0), begin
	for _, at := range writes {
		if at > begin && at <= end {
			gap, last = max(gap, at-last), at
		}
	}
	return time.Duration(max(gap, end-last))
}

// catchUpTime returns the time from the healing until all nodes had caught up.
func (b *injection) catchUpTime() time.Duration { return time.Duration(max(0, b.Recovered-b.Healed)) }

func seconds(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }

// decide sets the outcome. A failure takes precedence over an undecided or invalid run.
func (p *report) decide() {
	p.Findings = append(p.Findings, p.History.Findings...)
	for _, phase := range []struct {
		name string
		rate float64
	}{{"before the faults", p.RateBefore}, {"during the faults", p.RateDuring}, {"after the faults", p.RateAfter}} {
		if phase.rate < minRate {
			p.Reasons = append(p.Reasons, fmt.Sprintf("%.0f operations a second %s, %d are needed", phase.rate, phase.name, minRate))
		}
	}
	switch {
	case len(p.Findings) > 0:
		p.Outcome = failed
	case p.History.Undecided:
		p.Outcome = undecided
	case len(p.Reasons) > 0:
		p.Outcome = invalid
	default:
		p.Outcome = passed
	}
}

// reproCommand returns the command that repeats the run.
func (p plan) reproCommand() string {
	command := fmt.Sprintf("go run . -runs 1 -seed %d -nodes %d -faults %s -duration %v -clients %d -rate %d",
		p.Seed, p.Nodes, strings.Join(p.Faults, ","), p.Duration, p.Clients, p.Rate)
	if len(p.Faults) > 1 {
		command += " -mix"
	}
	if slices.ContainsFunc(p.Faults, func(name string) bool { return faultNamed(name).older != nil }) {
		command += " -previous " + p.previous
	}
	return command
}

// text writes the human-readable report.
func (p *report) text(to io.Writer) error {
	out := &strings.Builder{}
	fmt.Fprintf(out, "%s  seed %d, %d nodes, %s\n", p.Outcome, p.Plan.Seed, p.Plan.Nodes, strings.Join(p.Plan.Faults, ","))
	fmt.Fprintf(out, "  %d operations checked in %v, %d with unknown outcome, %d not applied; per second: %.0f before, %.0f during, %.0f after\n",
		p.History.Operations, seconds(p.History.Took), p.History.Unknown, p.NotApplied, p.RateBefore, p.RateDuring, p.RateAfter)
	fmt.Fprintf(out, "  %d watchers received %d changes, and had to list again %d times\n", watchersPerRun, p.Reported, p.ListedAgain)
	if p.Amended > 0 {
		fmt.Fprintf(out, "  %d amendments were applied, %d of them moves\n", p.Amended, p.Moved)
	}
	if p.Served+p.Limited > 0 {
		fmt.Fprintf(out, "  the queue served %d claims, and a project's limit rejected %d\n", p.Served, p.Limited)
	}
	if p.Deletions != (deletions{}) {
		fmt.Fprintf(out, "  %s\n", p.Deletions.text())
	}
	for _, b := range p.Bands {
		fmt.Fprintf(out, "  %6.2fs %-18s %-40s %5.2fs long, no write for %5.2fs, recovered %5.2fs after\n", float64(b.Begin)/1e9, b.Fault, b.What,
			float64(b.Healed-b.Begin)/1e9, b.Gap.Seconds(), b.catchUpTime().Seconds())
	}
	for _, s := range p.Internal {
		fmt.Fprintf(out, "  internal: %s\n", s)
	}
	for _, s := range p.Unread {
		fmt.Fprintf(out, "  corruption never read: %s\n", s)
	}
	for _, s := range p.Reasons {
		fmt.Fprintf(out, "  invalid: %s\n", s)
	}
	for _, f := range p.Findings {
		fmt.Fprintf(out, "  BROKEN: %s: %s\n", f.Rule, strings.ReplaceAll(f.Text, "\n", "\n    "))
	}
	if p.Outcome != passed {
		fmt.Fprintf(out, "  reproduce: %s\n  artifacts: %s\n", p.Plan.reproCommand(), p.Plan.dir)
	}
	_, err := io.WriteString(to, out.String())
	return err
}

// write saves the report as text, SVG and JSON.
func (p *report) write() error {
	var text strings.Builder
	if err := p.text(&text); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(p.Plan.dir, "report.txt"), []byte(text.String()), 0o600); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(p.Plan.dir, "timeline.svg"), []byte(p.timeline()), 0o600); err != nil {
		return err
	}
	return p.Plan.save("report.json", p)
}
