package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/scripts/faults/load"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

// The shares of a run's duration in which nothing is injected.
const (
	warmUpShare   = 0.15
	coolDownShare = 0.2
)

// plan is what one run is made from.
type plan struct {
	Seed     uint64        `json:"seed"`
	Nodes    int           `json:"nodes"`
	Faults   []string      `json:"faults"`
	Duration time.Duration `json:"duration_nanos"`
	Clients  int           `json:"clients"`
	Rate     int           `json:"rate"`

	program      string
	failpoints   string // the program with failpoints, where a fault needs it
	previous     string // the program of an earlier version
	entryLevel   int    // the newest level of log entries that it reads
	dir          string // for this run only
	loopback     bool
	checkTimeout time.Duration
}

// clients are how many there are, at the same rate of operations together.
func (p *plan) clients() int {
	times := 1
	for _, name := range p.Faults {
		times = max(times, faultNamed(name).crowd)
	}
	return times * p.Clients
}

// run is one run under way.
type run struct {
	plan
	fleet   *stage.Cluster
	r       *rand.Rand
	rec     *load.Recorder
	initial check.State
	since   uint64 // the index that shows it
	watch   *watch
	late    *lateness
	// watchers follow all changes until the run is judged.
	watchers watchers
	// older tells which nodes are, or were last, started from the previous
	// program.
	older map[int]bool
	// waiters is set if the load has waiting clients and a project limit. A run with a
	// previous version has neither: that version may not know them.
	waiters bool
	// forGood is set once the nodes need no way back to it.
	forGood bool
	// still is locked while the clients pause.
	still sync.RWMutex

	// shown is the state that all nodes showed in the end.
	shown wire.Digest

	bands []*band
	// broken are promises that a fault itself saw broken.
	broken []check.Finding
	// phases are the ends of warm-up and fault window, and of all.
	warm, healed, done int64
	// unwell is why the cluster did not recover; nil if it did.
	unwell error
}

// band is one fault from its begin to everything well.
type band struct {
	Fault string `json:"fault"`
	What  string `json:"what"`
	// QuorumLost is set where no write can be expected meanwhile.
	QuorumLost bool `json:"quorum_lost,omitempty"`
	// Refused is set where the cluster did not do what it was asked for: what is
	// promised of it then counts no more than of any fault.
	Refused bool `json:"refused,omitempty"`
	// In nanoseconds since the history began; 0 for never. Struck is when the
	// fault was there for certain. Wrote is when the first write called after
	// that (after Healed, where the quorum was lost) was acknowledged; Well when
	// all nodes had caught up.
	Begin  int64 `json:"begin"`
	Struck int64 `json:"struck"`
	Healed int64 `json:"healed"`
	Wrote  int64 `json:"wrote"`
	Well   int64 `json:"well"`
	// Gap is the longest time without an acknowledged write from Struck (from
	// Healed, where the quorum was lost) to Well.
	Gap time.Duration `json:"gap_nanos"`
	// Late is the latest tick of the driver meanwhile.
	Late time.Duration `json:"driver_late_nanos,omitempty"`
	// OtherReads and FormerReads are what countDeposed counts.
	OtherReads  int `json:"other_reads,omitempty"`
	FormerReads int `json:"former_reads,omitempty"`
}

// begin notes a fault.
func (r *run) begin(fault string, quorumLost bool, format string, args ...any) *band {
	b := &band{Fault: fault, What: fmt.Sprintf(format, args...), QuorumLost: quorumLost, Begin: r.rec.Now()}
	r.bands = append(r.bands, b)
	return b
}

// struck notes that the last fault is there.
func (r *run) struck() {
	r.bands[len(r.bands)-1].Struck = r.rec.Now()
}

// mended notes that the last fault is taken away from now on, where that is
// before the end of its injection.
func (r *run) mended() {
	r.bands[len(r.bands)-1].Healed = r.rec.Now()
}

// find notes a promise that a fault saw broken.
func (r *run) find(rule, format string, args ...any) {
	r.broken = append(r.broken, check.Finding{Rule: check.Rule(rule), Text: fmt.Sprintf(format, args...)})
}

// execute does the whole run. The error is of the driver or its surroundings;
// what the cluster did wrong is in the report.
func execute(ctx context.Context, p plan) (_ *report, err error) {
	r := &run{plan: p, r: rand.New(rand.NewPCG(p.Seed, 0))} //nolint:gosec // repeatable, not secret
	if err := os.MkdirAll(p.dir, 0o700); err != nil {
		return nil, err
	}
	config := stage.Config{Program: p.program, Dir: p.dir, Nodes: p.Nodes, Loopback: p.loopback}
	for _, name := range p.Faults {
		f := faultNamed(name)
		config.Disks = config.Disks || f.needs == stage.Disk
		config.Spare = max(config.Spare, f.spare)
		config.Args = append(config.Args, f.args...)
	}
	opened, err := stage.Open(config)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	if r.fleet, err = stage.Gather(opened, p.Nodes); err != nil {
		return nil, err
	}
	for _, name := range p.Faults {
		if f := faultNamed(name); f.needs != "" {
			if err := opened.Can(f.needs); err != nil {
				return nil, fmt.Errorf("%s is refused: %w", name, err)
			}
		}
	}
	if err := r.form(ctx); err != nil {
		return nil, err
	}
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	if err := r.work(watching); err != nil {
		return nil, err
	}
	return r.judge(ctx)
}

// form starts the nodes and makes the world.
func (r *run) form(ctx context.Context) error {
	r.beginOlder()
	for i := range r.Nodes {
		if err := r.start(i); err != nil {
			return err
		}
	}
	r.rec = load.NewRecorder()
	if err := r.fleet.Well(ctx, stage.Patience); err != nil {
		return fmt.Errorf("the cluster does not form: %w", err)
	}
	var err error
	r.waiters = !slices.Contains(slices.Collect(maps.Values(r.older)), true)
	r.initial, r.since, err = load.Prepare(ctx, r.fleet.Endpoints(), r.waiters)
	r.initial.GoesOn = r.waiters
	return err
}

// work lets clients, faults and the watch run side by side.
func (r *run) work(ctx context.Context) error {
	r.rec = load.NewRecorder()
	r.watch = newWatch(r.fleet, r.rec)
	watching, stopWatch := context.WithCancel(ctx)
	defer stopWatch()
	loading, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	var wait sync.WaitGroup
	var loadErr error
	if err := r.beginWatching(ctx); err != nil {
		return err
	}
	r.late = &lateness{now: r.rec.Now}
	wait.Go(func() { r.watch.run(watching) })
	wait.Go(func() { r.late.run(watching) })
	loaded := make(chan struct{})
	go func() {
		defer close(loaded)
		loadErr = load.Run(loading, r.loadConfig())
	}()
	err := r.schedule(ctx)
	var unwell *notWell
	if errors.As(err, &unwell) {
		r.unwell, err = unwell, nil
		r.healed = r.rec.Now()
	}
	r.done = r.rec.Now()
	stopLoad()
	<-loaded
	stopWatch()
	wait.Wait()
	return errors.Join(err, loadErr)
}

func (r *run) loadConfig() load.Config {
	return load.Config{
		Endpoints: r.fleet.Endpoints(), Clients: r.clients(), Rate: r.Rate, Seed: r.Seed, Since: r.since,
		Stuff:   slices.ContainsFunc(r.Faults, func(name string) bool { return faultNamed(name).stuff }),
		Waiters: r.waiters, Recorder: r.rec, Running: r.fleet.Running, Still: &r.still,
	}
}

// save writes a value as JSON beside the logs.
func (p plan) save(name string, v any) error {
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(p.dir, name), b, 0o600)
}
