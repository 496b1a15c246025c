package usagereport

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// stillWaiting is the end of a wait that goes on.
const stillWaiting tree.Time = math.MaxInt64

// A wait lasts from a job's submission until the job starts or gives up.
type wait struct {
	from, to tree.Time
	// omitted is set if the length is unknown, or says nothing about a shortage of GPUs.
	omitted bool
}

func waitOf(job *tree.Job) wait {
	w := wait{from: job.Submitted, to: job.Started}
	if job.State == tree.JobWaiting {
		w.to = stillWaiting
	} else if job.Started == 0 {
		w.to = job.Ended
	}
	w.from = min(w.from, w.to)
	return w
}

func timeOf(t time.Time) tree.Time { return tree.Time(t.UnixMicro()) }

func (w wait) overlaps(since, until time.Time) bool {
	return since.Before(until) && w.from < timeOf(until) && w.to >= timeOf(since)
}

// waitsIn returns how long the jobs that waited in a period had waited by its end, in ascending order, and how many
// further jobs are left out. So a week keeps its long waits after those jobs have started in a later week.
func waitsIn(waits []wait, since, until time.Time) (seconds []float64, omitted int) {
	for _, w := range waits {
		switch {
		case !w.overlaps(since, until):
		case w.omitted:
			omitted++
		default:
			length := time.Duration(min(w.to, timeOf(until))-w.from) * time.Microsecond
			seconds = append(seconds, length.Seconds())
		}
	}
	slices.Sort(seconds)
	return seconds, omitted
}

// collectWaits returns the waits of the report's period by model, and all of them under allModels. It sets the report's
// counts of jobs.
func (b *Builder) collectWaits(report *wire.UsageReport, queued []*tree.Job) map[string][]wait {
	waits := map[string][]wait{}
	add := func(w wait, models ...string) {
		waits[allModels] = append(waits[allModels], w)
		for _, model := range models {
			waits[model] = append(waits[model], w)
		}
	}
	accepted := map[demand][]string{}
	variants := variantsOf(slices.Collect(b.state.ProvidersWithClass(gpu.Class, 0)))
	for _, job := range append(slices.Collect(b.state.Jobs()), queued...) {
		delete(b.unrecordedJobs, job.ID) // a queued job may have given a claim back
		w := waitOf(job)
		model, hadGPUs := b.modelOf[job.ID]
		isGPUJob := hadGPUs || strings.Contains(","+job.Wants, ","+gpu.Class+"=")
		if !isGPUJob || !w.overlaps(report.Since, report.Until) {
			continue
		}
		switch part, _ := job.Parts(); {
		case part > 1: // The time since its submission includes its earlier parts.
			report.RequeuedJobs++
			w.omitted = true
		case job.After != "" || job.MaxRunning > 0:
			report.BlockedJobs++
			w.omitted = true
		case w.to >= timeOf(report.Until):
			report.WaitingJobs++
		case job.Started == 0:
			report.UnstartedJobs++
		}
		if hadGPUs {
			add(w, model)
			continue
		}
		d := demand{wants: job.Wants, below: b.below[job.ID.String()]}
		if _, known := accepted[d]; !known {
			accepted[d] = b.acceptedModels(d, variants)
		}
		add(w, accepted[d]...)
	}
	for _, span := range b.unrecordedJobs {
		if span.From.After(report.Since) { // otherwise the job had started before the period
			add(wait{from: timeOf(span.From), to: timeOf(span.From), omitted: true}, b.addModel(span.Model))
		}
	}
	return waits
}
