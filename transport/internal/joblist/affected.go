package joblist

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the waiting jobs for which a change of limits makes a difference.

const microsPerSecond = 1_000_000

// effects are in the order of wire.Result.Affected.
var effects = []string{wire.EffectRejected, wire.EffectBlocked, wire.EffectShortened, wire.EffectDelayed, wire.EffectFitsAgain}

// Affected is a waiting job or claim, and what a change of limits does to it.
type Affected struct {
	ID, Person, Name string
	// Effect and Limit are as in wire.AffectedJob.
	Effect string
	Limit  *tree.BeyondLimit
	since  tree.Time
}

// A demand is what a waiting job or claim asks for.
type demand struct {
	project, user string
	amounts       []candidates.Resource
	// duration is in microseconds, or 0 if it is unknown or unlimited. flexible is set if the claim is known to start
	// with less time than it would like, under a longest duration.
	duration int64
	flexible bool
	// submitted is set if the job waits for a higher limit, instead of being rejected.
	submitted bool
}

// AffectedBy returns the waiting jobs and claims for which the limits of next differ from those of the source's
// state. That includes the submitted jobs that have yet to enter the queue.
func (src *Source) AffectedBy(next *tree.State) (all []Affected) {
	add := func(a Affected, d demand) {
		a.Effect, a.Limit = d.effect(src.State, next)
		if a.Effect != "" {
			all = append(all, a)
		}
	}
	queued := map[*tree.Job]bool{}
	for i := range src.Queue {
		item := &src.Queue[i]
		a := Affected{ID: item.ID, Person: cmp.Or(item.User, item.Login), Name: item.Name, since: item.Since}
		d := demand{project: item.Project, user: item.User, amounts: item.Amounts, duration: item.For, flexible: item.MayShorten || item.For == 0}
		if record := src.recordOf(item); record != nil {
			queued[record] = true
			a.Name, d.submitted = record.Name, true
		}
		add(a, d)
	}
	for j := range src.State.Jobs() {
		if j.State == tree.JobWaiting && !queued[j] {
			add(Affected{ID: j.ID.String(), Person: cmp.Or(j.User, j.Login), Name: j.Name, since: j.Submitted}, demandOf(j))
		}
	}
	slices.SortStableFunc(all, func(a, b Affected) int {
		return cmp.Or(cmp.Compare(slices.Index(effects, a.Effect), slices.Index(effects, b.Effect)), cmp.Compare(a.since, b.since))
	})
	return all
}

// demandOf parses a job's demand from its record. It skips text that does not have the format of jobid.Wants.
func demandOf(j *tree.Job) demand {
	d := demand{project: j.Project, user: j.User, submitted: true}
	if seconds, err := strconv.ParseInt(j.Fields.Get(jobfield.For), 10, 32); err == nil {
		d.duration, d.flexible = seconds*microsPerSecond, seconds == 0
	}
	list, _, _ := strings.Cut(j.Wants, " ")
	for item := range strings.SplitSeq(list, ",") {
		class, text, _ := strings.Cut(item, "=")
		if amount, err := strconv.ParseInt(text, 10, 32); err == nil {
			d.amounts = append(d.amounts, candidates.Resource{Class: class, Amount: amount})
		}
	}
	return d
}

// effect returns how the demand is affected if the limits change from before to after, or "" if it is not.
func (d *demand) effect(before, after *tree.State) (string, *tree.BeyondLimit) {
	was, is := d.exceededAlone(before), d.exceededAlone(after)
	for _, l := range is {
		switch {
		case slices.ContainsFunc(was, func(old *tree.BeyondLimit) bool { return *old == *l }):
		case d.submitted:
			return wire.EffectBlocked, l
		default:
			return wire.EffectRejected, l
		}
	}
	if len(is) > 0 {
		return "", nil // the job keeps waiting because of a limit that has not changed
	}
	if l := d.shortenedBy(before, after); l != nil {
		return wire.EffectShortened, l
	}
	if len(was) > 0 {
		return wire.EffectFitsAgain, was[0]
	}
	if full := d.exceeded(after); len(full) > 0 && len(d.exceeded(before)) == 0 {
		return wire.EffectDelayed, full[0]
	}
	return "", nil
}

// exceeded returns the limits on amounts that leave no room for the demand beside what is held.
func (d *demand) exceeded(s *tree.State) (limits []*tree.BeyondLimit) {
	for _, res := range d.amounts {
		if rejected := s.CheckUserLimit(d.user, res.Class, res.Amount); rejected != nil {
			limits = append(limits, rejected.Limit)
		}
		if rejected := s.CheckProjectLimit(d.project, res.Class, res.Amount); rejected != nil {
			limits = append(limits, rejected.Limit)
		}
	}
	return limits
}

// exceededAlone returns the limits that the demand exceeds even if nothing is held.
func (d *demand) exceededAlone(s *tree.State) []*tree.BeyondLimit {
	limits := slices.DeleteFunc(d.exceeded(s), func(l *tree.BeyondLimit) bool { return l.More <= l.Limit })
	if rejected := s.CheckDurationLimit(d.user, d.duration); rejected != nil && !d.flexible {
		limits = append(limits, rejected.Limit)
	}
	return limits
}

// shortenedBy returns the limit on durations in the state after, if that limit gives a flexible demand less time than it
// would have had in the state before.
func (d *demand) shortenedBy(before, after *tree.State) *tree.BeyondLimit {
	was, is := before.LongestDuration(d.user), after.LongestDuration(d.user)
	isLess := func(other int64) bool { return other == 0 || is < other }
	if !d.flexible || is == 0 || !isLess(was) || !isLess(d.duration) {
		return nil
	}
	return &tree.BeyondLimit{User: d.user, Class: tree.DurationClass, Limit: is / microsPerSecond, More: d.duration / microsPerSecond}
}
