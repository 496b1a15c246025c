package bench

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// Options select the workloads and set how often and how long they run.
type Options struct {
	Workloads []string      `json:"workloads,omitempty"` // names; empty for the default workloads
	Only      []string      `json:"only,omitempty"`      // row patterns; empty for all rows
	Clients   []int         `json:"clients"`             // client counts of the claim workloads
	Hosts     int           `json:"hosts"`               // number of flat hosts
	Trees     int           `json:"trees"`               // number of trees in candidates-tree
	Sizes     []int         `json:"sizes"`               // sizes for the scale workload, ascending
	Runs      int           `json:"runs"`
	WarmUp    time.Duration `json:"warm_up_nanos"`
	Duration  time.Duration `json:"duration_nanos"` // length of one run
	// RequestTimeout limits one request; RowBudget limits all runs of a row.
	RequestTimeout time.Duration `json:"request_timeout_nanos"`
	RowBudget      time.Duration `json:"row_budget_nanos"`
	Keep           bool          `json:"keep"` // skip the cleanup
	Seed           uint64        `json:"seed"`

	// Progress, if set, is called frequently with a status line.
	Progress func(string) `json:"-"`
	// Done, if set, is called with each finished row.
	Done func(target string, r Row) `json:"-"`
	// Measuring, if set, is called when a row's first run starts. The function it returns is called
	// when that run ends.
	Measuring func(ctx context.Context, row string, d time.Duration) func() error `json:"-"`
}

// Limits of the options.
const (
	maxClients  = 10_000
	maxHosts    = 100_000
	maxSize     = 1_000_000
	maxRuns     = 100
	maxDuration = 10 * time.Minute
	maxBudget   = time.Hour
)

// Check validates the options. The error names the offending flag.
func (o *Options) Check() error {
	chosen, err := selectWorkloads(o.Workloads)
	if err != nil {
		return fmt.Errorf("workload: %w", err)
	}
	var rows []row
	for _, l := range chosen {
		rows = append(rows, l.rows(&fixture{target: &Target{}}, *o)...)
	}
	for _, pattern := range o.Only {
		if err := CheckPattern(pattern); err != nil {
			return fmt.Errorf("row: %w", err)
		}
		if !slices.ContainsFunc(rows, func(r row) bool { return Match(pattern, r.name) }) {
			return fmt.Errorf("row: no row matches %q; see --list", pattern)
		}
	}
	for _, r := range []struct {
		flag           string
		value, min, to int
	}{
		{"hosts", o.Hosts, 10, maxHosts}, {"trees", o.Trees, 1, maxHosts}, {"runs", o.Runs, 1, maxRuns},
		{"number of --clients", len(o.Clients), 1, 100}, {"number of --sizes", len(o.Sizes), 1, 100},
	} {
		if r.value < r.min || r.value > r.to {
			return fmt.Errorf("%s: %d is out of range; it must be from %d to %d", r.flag, r.value, r.min, r.to)
		}
	}
	for _, n := range o.Clients {
		if n < 1 || n > maxClients {
			return fmt.Errorf("clients: %d is out of range; it must be from 1 to %d", n, maxClients)
		}
	}
	for i, n := range o.Sizes {
		increasing := i == 0 || n > o.Sizes[i-1]
		if n < treeSize*markEvery || n > maxSize || !increasing {
			return fmt.Errorf("sizes: %d is not valid; each size must be from %d to %d, in increasing order", n, treeSize*markEvery, maxSize)
		}
	}
	for _, d := range []struct {
		flag     string
		value    time.Duration
		min, max time.Duration
	}{
		{"warm-up", o.WarmUp, time.Millisecond, maxDuration}, {"duration", o.Duration, time.Millisecond, maxDuration},
		{"request-timeout", o.RequestTimeout, time.Millisecond, maxBudget}, {"row-budget", o.RowBudget, time.Millisecond, maxBudget},
	} {
		if d.value < d.min || d.value > d.max {
			return fmt.Errorf("%s: %v is out of range; it must be from %v to %v", d.flag, d.value, d.min, d.max)
		}
	}
	return nil
}

// CheckPattern returns an error if pattern is malformed.
func CheckPattern(pattern string) error {
	if _, err := path.Match(pattern, ""); err != nil {
		return fmt.Errorf("%q is not a valid pattern; an example is claims@*", pattern)
	}
	return nil
}

// Row holds the measurements of one row, as medians over its runs.
type Row struct {
	Workload      string    `json:"workload"`
	Row           string    `json:"row"`
	Clients       int       `json:"clients"`
	Providers     int       `json:"providers"` // providers in the workload's fixture
	Unit          string    `json:"unit"`
	Runs          int       `json:"runs"`
	Work          int       `json:"work"` // units of work in all runs
	PerSecond     float64   `json:"per_second"`
	PerSecondRuns []float64 `json:"per_second_runs"`
	P50Millis     float64   `json:"p50_millis"`
	P99Millis     float64   `json:"p99_millis"`
	P999Millis    float64   `json:"p999_millis"`
	MaxMillis     float64   `json:"max_millis"`
	AnswerBytes   int64     `json:"answer_bytes,omitempty"` // mean response size, for rows with large responses
	Errors        int       `json:"errors"`                 // warm-up included
	ErrorTexts    []string  `json:"error_texts,omitempty"`
	// LongerThanMillis, if not 0, is the timeout that expired without any response.
	LongerThanMillis float64 `json:"longer_than_millis,omitempty"`
	Skipped          bool    `json:"skipped,omitempty"`
}

// Result holds the measurements of one target.
type Result struct {
	Name string   `json:"name"`
	URLs []string `json:"urls"`
	Rows []Row    `json:"rows"`
}

// Errors counts the errors of all rows.
func (r Result) Errors() int {
	n := 0
	for _, row := range r.Rows {
		n += row.Errors
	}
	return n
}

type bench struct {
	Options
	// shared is the fixture of flat hosts; nil until a workload needs it.
	shared *fixture
}

func (b *bench) progress(format string, args ...any) {
	if b.Progress != nil {
		b.Progress(fmt.Sprintf(format, args...))
	}
}

// cleanupTimeout limits the removal of a fixture after the context is canceled.
const cleanupTimeout = 30 * time.Second

// Run runs the workloads against a target. Failed requests are counted in the result's rows; an error
// means that the benchmark could not continue.
func Run(ctx context.Context, t *Target, o Options) (result Result, err error) {
	result = Result{Name: t.Name, URLs: t.URLs}
	if err := errors.Join(o.Check(), t.Check()); err != nil {
		return result, err
	}
	chosen, err := selectWorkloads(o.Workloads)
	if err != nil {
		return result, err
	}
	b := &bench{Options: o}
	if !o.Keep {
		defer func() {
			if b.shared != nil {
				err = errors.Join(err, b.clear(ctx, b.shared))
			}
		}()
	}
	for _, l := range chosen {
		rows, err := b.workload(ctx, t, l)
		result.Rows = append(result.Rows, rows...)
		if err != nil {
			return result, fmt.Errorf("%s: %s: %w", t.Name, l.name, err)
		}
	}
	return result, nil
}

func (o *Options) wants(row string) bool {
	for _, pattern := range o.Only {
		if Match(pattern, row) {
			return true
		}
	}
	return len(o.Only) == 0
}

// fixtureFor creates the workload's fixture or returns the shared one. done resets or removes it.
func (b *bench) fixtureFor(ctx context.Context, t *Target, l workload) (w *fixture, done func() error, err error) {
	progress := func(text string) { b.progress("%s: %s: %s", t.Name, l.name, text) }
	if l.sharedFixture && b.shared != nil {
		b.shared.progress = progress
		return b.shared, func() error { return b.release(ctx, b.shared) }, nil
	}
	var id [4]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, nil, err
	}
	w = &fixture{target: t, id: hex.EncodeToString(id[:]), progress: progress}
	w.upperID = strings.ToUpper(w.id)
	switch {
	case l.sharedFixture:
		b.shared = w
		done = func() error { return b.release(ctx, w) }
	case b.Keep:
		done = func() error { return nil }
	default:
		done = func() error { return b.clear(ctx, w) }
	}
	if l.setup != nil {
		l.setup(w, b.Options)
	}
	return w, done, w.build(ctx, 0)
}

// workload creates a fixture, runs the rows, and cleans up.
func (b *bench) workload(ctx context.Context, t *Target, l workload) (results []Row, err error) {
	w := &fixture{target: t} // only used to list row names
	rows := l.rows(w, b.Options)
	lacksClient := l.usesGoClient && t.Client == nil
	skips := func(r row) bool { return t.skips(r.name) || lacksClient }
	run := slices.ContainsFunc(rows, func(r row) bool { return b.wants(r.name) && !skips(r) })
	if run {
		var done func() error
		w, done, err = b.fixtureFor(ctx, t, l)
		if done != nil {
			defer func() { err = errors.Join(err, done()) }()
		}
		if err != nil {
			return nil, err
		}
		rows = l.rows(w, b.Options)
	}
	for _, r := range rows {
		if !b.wants(r.name) {
			continue
		}
		result := Row{Row: r.name, Clients: r.clients, Unit: r.unit, Skipped: true}
		if !skips(r) {
			if r.prepare != nil {
				if err := r.prepare(ctx); err != nil {
					return results, err
				}
			}
			result = b.measure(ctx, t, r)
			if r.after != nil {
				if err := r.after(); err != nil {
					return results, err
				}
			}
		}
		result.Workload, result.Providers = l.name, len(w.providers)
		if ctx.Err() != nil {
			return results, context.Cause(ctx)
		}
		results = append(results, result)
		if b.Done != nil {
			b.Done(t.Name, result)
		}
	}
	return results, nil
}

// cleanupContext returns ctx or, if ctx is done, a new context with a short timeout.
func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return ctx, func() {}
	}
	return context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
}

// release deletes all claims on a fixture.
func (b *bench) release(ctx context.Context, w *fixture) error {
	ctx, cancel := cleanupContext(ctx)
	defer cancel()
	if err := w.release(ctx); err != nil {
		return fmt.Errorf("cleaning up: %w", err)
	}
	return nil
}

// clear removes a fixture and its claims.
func (b *bench) clear(ctx context.Context, w *fixture) error {
	ctx, cancel := cleanupContext(ctx)
	defer cancel()
	if err := errors.Join(w.release(ctx), w.remove(ctx)); err != nil {
		return fmt.Errorf("cleaning up: %w", err)
	}
	return nil
}
