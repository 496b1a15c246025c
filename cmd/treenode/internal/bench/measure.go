package bench

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// maxErrorTexts caps the distinct error messages reported per row.
const maxErrorTexts = 5

// run holds the measurements of one run of a row.
type run struct {
	elapsed   time.Duration
	latencies []time.Duration // successful requests only
	work      int
	bytes     int64
	errors    map[string]int // count by message
	timeouts  int
}

func (r *run) failed() int {
	n := 0
	for _, count := range r.errors {
		n += count
	}
	return n
}

// runOnce runs the callers for duration. Requests in flight at the end are completed and counted.
func runOnce(ctx context.Context, callers []*caller, do func(*caller) (int, error), duration time.Duration) run {
	parts := make([]run, len(callers))
	start := time.Now()
	end := start.Add(duration)
	var wg sync.WaitGroup
	for i, c := range callers {
		wg.Go(func() { parts[i] = runCaller(ctx, c, do, start, end) })
	}
	wg.Wait()
	all := run{elapsed: time.Since(start), errors: map[string]int{}}
	for _, p := range parts {
		all.latencies = append(all.latencies, p.latencies...)
		all.work += p.work
		all.bytes += p.bytes
		all.timeouts += p.timeouts
		for text, n := range p.errors {
			all.errors[text] += n
		}
	}
	slices.Sort(all.latencies)
	return all
}

// runCaller repeats do from start to end. A caller that is scheduled late still makes one request.
func runCaller(ctx context.Context, c *caller, do func(*caller) (int, error), start, end time.Time) run {
	r := run{errors: map[string]int{}}
	c.bytes = 0
	for now := start; now.Before(end) && ctx.Err() == nil; now = time.Now() {
		sent := time.Now()
		work, err := do(c)
		switch {
		case err == nil:
			r.latencies = append(r.latencies, time.Since(sent))
			r.work += work
		case ctx.Err() != nil:
			// Canceled: this counts neither as work nor as an error.
		default:
			if errors.Is(err, errTimeout) {
				r.timeouts++
			}
			r.errors[err.Error()]++
		}
	}
	r.bytes = c.bytes
	return r
}

// measure warms up a row and runs it b.Runs times. It stops early if every request times out or the
// row's budget is spent.
func (b *bench) measure(ctx context.Context, t *Target, r row) Row {
	result := Row{Row: r.name, Clients: r.clients, Unit: r.unit}
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, b.RowBudget)
	defer cancel()
	callers := make([]*caller, r.clients)
	for i := range callers {
		callers[i] = &caller{
			connection: t.connect(ctx, i, b.RequestTimeout), index: i,
			random: rand.New(rand.NewPCG(b.Seed, uint64(i))), //nolint:gosec // which host is asked next needs no secrecy
		}
		defer callers[i].close()
	}
	var runs []run
	errorsSeen := map[string]int{}
	for n := 0; n <= b.Runs; n++ {
		duration, label := b.Duration, "run"
		if n == 0 {
			duration, label = b.WarmUp, "warm-up"
		}
		b.progress("%s: %s: %s %d of %d", t.Name, r.name, label, max(n, 1), b.Runs)
		var collect func() error
		if n == 1 && b.Measuring != nil {
			collect = b.Measuring(ctx, r.name, duration)
		}
		one := runOnce(ctx, callers, r.do, duration)
		if collect != nil {
			if err := collect(); err != nil {
				errorsSeen["profile: "+err.Error()]++
				result.Errors++
			}
		}
		if len(one.latencies) == 0 && (one.timeouts > 0 || ctx.Err() != nil) {
			if len(runs) == 0 {
				result.LongerThanMillis = millis(min(b.RequestTimeout, b.RowBudget))
			}
			break
		}
		for text, count := range one.errors {
			errorsSeen[text] += count
		}
		result.Errors += one.failed()
		if n > 0 {
			runs = append(runs, one)
		}
		// Assume that the next run would take as long as this one.
		if n > 0 && time.Since(start)+one.elapsed > b.RowBudget {
			break
		}
	}
	result.fill(runs)
	result.ErrorTexts = slices.Sorted(maps.Keys(errorsSeen))
	result.ErrorTexts = result.ErrorTexts[:min(len(result.ErrorTexts), maxErrorTexts)]
	return result
}

// fill takes the median of each figure over the runs.
func (r *Row) fill(runs []run) {
	var p50, p99, p999, maxima []float64
	var bytes, responses int64
	for _, one := range runs {
		r.Runs++
		r.Work += one.work
		r.PerSecondRuns = append(r.PerSecondRuns, float64(one.work)/one.elapsed.Seconds())
		bytes += one.bytes
		responses += int64(len(one.latencies))
		if len(one.latencies) == 0 {
			continue
		}
		p50 = append(p50, millis(quantile(one.latencies, 0.5)))
		p99 = append(p99, millis(quantile(one.latencies, 0.99)))
		p999 = append(p999, millis(quantile(one.latencies, 0.999)))
		maxima = append(maxima, millis(one.latencies[len(one.latencies)-1]))
	}
	r.PerSecond = median(r.PerSecondRuns)
	r.P50Millis = median(p50)
	r.P99Millis = median(p99)
	r.P999Millis = median(p999)
	r.MaxMillis = median(maxima)
	if responses > 0 {
		r.AnswerBytes = bytes / responses
	}
}

// quantile returns the smallest value in sorted that at least the fraction q of the values do not
// exceed.
func quantile(sorted []time.Duration, q float64) time.Duration {
	i := int(q * float64(len(sorted)))
	if float64(i) == q*float64(len(sorted)) {
		i--
	}
	return sorted[max(0, min(i, len(sorted)-1))]
}

// median returns the median of values, or 0 if there are none.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	mid := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[mid]
	}
	return (sorted[mid-1] + sorted[mid]) / 2
}
