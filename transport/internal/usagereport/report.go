package usagereport

import (
	"cmp"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// week is also the unit to which times are truncated. That gives Mondays in UTC, because the zero time is a Monday.
	week = 7 * 24 * time.Hour
	// maxModels limits the series of a report. Further models count as unknownModel.
	maxModels    = 100
	unknownModel = "unknown"
	allModels    = ""
)

// sums holds GPU-hours.
type sums struct {
	capacity, claimed, measured, worked float64
}

func (s *sums) add(other *sums) {
	s.capacity += other.capacity
	s.claimed += other.claimed
	s.measured += other.measured
	s.worked += other.worked
}

// weekly holds sums by the Unix time at which their week begins.
type weekly map[int64]*sums

func (w weekly) at(t time.Time) *sums {
	monday := t.Truncate(week).Unix()
	if w[monday] == nil {
		w[monday] = new(sums)
	}
	return w[monday]
}

// A Builder collects the spans of one call of audit.Hours.
type Builder struct {
	state  *tree.State
	models map[string]weekly
	// modelOf has the model under which a job's wait counts. If the job had several models, the first in alphabetical
	// order is used.
	modelOf         map[tree.JobID]string
	unrecordedHours float64
	// unrecordedJobs has the first span of each job without a record.
	unrecordedJobs map[tree.JobID]audit.HoursSpan
	below          map[string]tree.UUID // see SetBelow
}

// NewBuilder returns a Builder that takes the records of jobs from a state.
func NewBuilder(state *tree.State) *Builder {
	return &Builder{
		state: state, models: map[string]weekly{}, modelOf: map[tree.JobID]string{},
		unrecordedJobs: map[tree.JobID]audit.HoursSpan{}, below: map[string]tree.UUID{},
	}
}

// Add divides a span among the weeks that it touches.
func (b *Builder) Add(span audit.HoursSpan) {
	model := b.addModel(span.Model)
	job := b.recordOf(span.Consumer)
	if job != nil {
		b.modelOf[job.ID] = min(model, cmp.Or(b.modelOf[job.ID], model))
	} else {
		b.noteUnrecordedJob(span)
	}
	eachWeek(span.From, span.To, func(from, to time.Time) {
		s := b.models[model].at(from)
		hours := float64(span.Amount) * to.Sub(from).Hours()
		if span.IsCapacity {
			s.capacity += hours
			return
		}
		s.claimed += hours
		if job == nil {
			b.unrecordedHours += hours
		} else if job.GPUUse.Measured {
			s.measured += hours
			s.worked += hours * float64(job.GPUUse.MeanPercent) / 100
		}
	})
}

// addModel returns the key of a model in b.models, and adds it if necessary.
func (b *Builder) addModel(model string) string {
	if model == "" || (b.models[model] == nil && len(b.models) >= maxModels) {
		model = unknownModel
	}
	if b.models[model] == nil {
		b.models[model] = weekly{}
	}
	return model
}

// recordOf returns the record of the job that has started with a claim, or nil.
func (b *Builder) recordOf(consumer string) *tree.Job {
	uuid, valid := tree.ParseUUID(consumer)
	if job, ok := b.state.Job(tree.JobOf(uuid)); valid && ok && job.Consumer == uuid {
		return job
	}
	return nil
}

// noteUnrecordedJob keeps a span if it is the earliest so far of a job without a record.
func (b *Builder) noteUnrecordedJob(span audit.HoursSpan) {
	uuid, _ := tree.ParseUUID(span.Consumer)
	id := tree.JobOf(uuid)
	if _, recorded := b.state.Job(id); recorded || jobid.KindOf(uuid) == jobid.NotJob {
		return
	}
	if first, known := b.unrecordedJobs[id]; !known || span.From.Before(first.From) {
		b.unrecordedJobs[id] = span
	}
}

// eachWeek visits the parts into which Mondays divide a period.
func eachWeek(since, until time.Time, visit func(from, to time.Time)) {
	for from := since; from.Before(until); {
		to := from.Truncate(week).Add(week)
		if to.After(until) {
			to = until
		}
		visit(from, to)
		from = to
	}
}

// Finish returns the report for the period that the spans cover, without its Node, Shortened and Gaps. Call it once.
// queued are the jobs that wait without a record.
func (b *Builder) Finish(since, until time.Time, queued ...*tree.Job) wire.UsageReport {
	report := wire.UsageReport{Since: since, Until: until, Models: []wire.UsageSeries{}, UnrecordedHours: b.unrecordedHours}
	waits := b.collectWaits(&report, queued)
	all := weekly{}
	for model, weeks := range b.models {
		report.Models = append(report.Models, weeks.series(model, since, until, waits[model]))
		eachWeek(since, until, func(from, _ time.Time) { all.at(from).add(weeks.at(from)) })
	}
	slices.SortFunc(report.Models, func(a, b wire.UsageSeries) int {
		return cmp.Or(cmp.Compare(b.Total.CapacityHours, a.Total.CapacityHours), cmp.Compare(a.Model, b.Model))
	})
	report.All = all.series(allModels, since, until, waits[allModels])
	return report
}

func (w weekly) series(model string, since, until time.Time, waits []wait) wire.UsageSeries {
	series := wire.UsageSeries{Model: model, Weeks: []wire.UsagePeriod{}}
	var total sums
	eachWeek(since, until, func(from, to time.Time) {
		series.Weeks = append(series.Weeks, w.at(from).period(from, to, waits))
		total.add(w.at(from))
	})
	series.Total = total.period(since, until, waits)
	return series
}

// period returns the figures of a period, except those that would describe only a minority of its hours or jobs.
func (s *sums) period(since, until time.Time, waits []wait) wire.UsagePeriod {
	if s.capacity == 0 && s.claimed == 0 {
		waits = nil // the lab had no such GPUs
	}
	seconds, omitted := waitsIn(waits, since, until)
	p := wire.UsagePeriod{
		Since: since, Until: until,
		CapacityHours: s.capacity, ClaimedHours: s.claimed, ClaimedPercent: percent(s.claimed, s.capacity),
		MeasuredHours: s.measured, Jobs: int64(len(seconds)),
	}
	if 2*s.measured >= s.claimed {
		p.WorkedPercent = percent(s.worked, s.measured)
	}
	if len(seconds) >= omitted {
		p.MedianWaitSeconds = percentile(seconds, 50)
		p.P90WaitSeconds = percentile(seconds, 90)
	}
	return p
}

func percent(part, whole float64) *float64 {
	if whole <= 0 {
		return nil
	}
	return new(100 * part / whole)
}

// percentile returns the smallest value that at least p percent of the values do not exceed, or nil if there are none.
func percentile(sorted []float64, p int) *float64 {
	if len(sorted) == 0 {
		return nil
	}
	rank := (len(sorted)*p + 99) / 100
	return new(sorted[rank-1])
}
