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

// The fractions of a run's duration without faults.
const (
	warmUpShare   = 0.15
	coolDownShare = 0.2
)

// plan holds the parameters of one run.
type plan struct {
	Seed     uint64        `json:"seed"`
	Nodes    int           `json:"nodes"`
	Faults   []string      `json:"faults"`
	Duration time.Duration `json:"duration_nanos"`
	Clients  int           `json:"clients"`
	Rate     int           `json:"rate"`

	program      string
	failpoints   string // binary with failpoints, if a fault needs it
	previous     string // binary of an earlier version
	entryLevel   int    // newest format level that the earlier version reads
	dir          string // for this run only
	loopback     bool
	checkTimeout time.Duration
}

// clients returns the number of clients. Their combined rate does not depend on it.
func (p *plan) clients() int {
	times := 1
	for _, name := range p.Faults {
		times = max(times, faultNamed(name).clientFactor)
	}
	return times * p.Clients
}

// run is the state of a run in progress.
type run struct {
	// copies lists the copies of each node's data directory.
	copies map[int][]string
	plan
	fleet   *stage.Cluster
	rng     *rand.Rand
	rec     *load.Recorder
	initial check.State
	since   uint64 // index of the initial state
	sampler *sampler
	late    *lagProbe
	// watchers follow all changes until the run is judged.
	watchers watchers
	// older records which nodes were last started with the previous version.
	older map[int]bool
	// claimants is set if the load has waiting clients and a project limit. A run with a
	// previous version has neither: that version may not know them.
	claimants bool
	// round is how far a rolling upgrade has come.
	round upgradeRound
	// pauseLoad is locked to pause the clients.
	pauseLoad sync.RWMutex

	// finalDigest is the state that all nodes reported at the end.
	finalDigest wire.Digest

	injections []*injection
	// findings are violations that the faults themselves detected.
	findings []check.Finding
	// End times of the warm-up, the fault window and the run.
	warm, healed, done int64
	// unhealthy is why the cluster did not recover; nil if it did.
	unhealthy error
}

// injection records one fault from its start until the cluster has recovered.
type injection struct {
	Fault string `json:"fault"`
	What  string `json:"what"`
	// QuorumLost is set if no write can be expected during the fault.
	QuorumLost bool `json:"quorum_lost,omitempty"`
	// Refused is set if the cluster rejected the requested operation. The default write gap bound then
	// applies.
	Refused bool `json:"refused,omitempty"`
	// Times are in nanoseconds since the history began; 0 means never. Injected is when the fault was
	// fully injected. Wrote is when the first write sent after that (after Healed, if the quorum was
	// lost) was acknowledged. Recovered is when all nodes had caught up.
	Begin     int64 `json:"begin"`
	Injected  int64 `json:"struck"`
	Healed    int64 `json:"healed"`
	Wrote     int64 `json:"wrote"`
	Recovered int64 `json:"well"`
	// Gap is the longest time without an acknowledged write from Injected (from
	// Healed, where the quorum was lost) to Recovered.
	Gap time.Duration `json:"gap_nanos"`
	// Late is the driver's largest scheduling delay during the injection.
	Late time.Duration `json:"driver_late_nanos,omitempty"`
	// OtherReads and FormerReads are the results of countDeposed.
	OtherReads  int `json:"other_reads,omitempty"`
	FormerReads int `json:"former_reads,omitempty"`
}

// begin records the start of an injection.
func (r *run) begin(fault string, quorumLost bool, format string, args ...any) *injection {
	b := &injection{Fault: fault, What: fmt.Sprintf(format, args...), QuorumLost: quorumLost, Begin: r.rec.Now()}
	r.injections = append(r.injections, b)
	return b
}

// markInjected records that the current fault is fully in effect.
func (r *run) markInjected() {
	r.injections[len(r.injections)-1].Injected = r.rec.Now()
}

// markHealed records that the current fault is being removed, for faults that heal before inject
// returns.
func (r *run) markHealed() {
	r.injections[len(r.injections)-1].Healed = r.rec.Now()
}

// addFinding records a violation that a fault detected.
func (r *run) addFinding(rule, format string, args ...any) {
	r.findings = append(r.findings, check.Finding{Rule: check.Rule(rule), Text: fmt.Sprintf(format, args...)})
}

// execute performs a run. An error means that the driver or its environment failed; misbehaviour of the
// cluster is in the report.
func execute(ctx context.Context, p plan) (_ *report, err error) {
	r := &run{plan: p, rng: rand.New(rand.NewPCG(p.Seed, 0))} //nolint:gosec // repeatable, not secret
	if err := os.MkdirAll(p.dir, 0o700); err != nil {
		return nil, err
	}
	config := stage.Config{Program: p.program, Dir: p.dir, Nodes: p.Nodes, Loopback: p.loopback, Delay: p.delay()}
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
	r.fleet, err = stage.NewCluster(opened, p.Nodes)
	if err != nil {
		return nil, err
	}
	for _, name := range p.Faults {
		if f := faultNamed(name); f.needs != "" {
			if err := opened.Can(f.needs); err != nil {
				return nil, fmt.Errorf("%s cannot run: %w", name, err)
			}
		}
	}
	if err := r.startCluster(ctx); err != nil {
		return nil, err
	}
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	if err := r.work(watching); err != nil {
		return nil, err
	}
	return r.judge(ctx)
}

// startCluster starts the nodes and creates the initial state.
func (r *run) startCluster(ctx context.Context) error {
	r.beginOlder()
	for i := range r.Nodes {
		if err := r.start(i); err != nil {
			return err
		}
	}
	r.rec = load.NewRecorder()
	if err := r.fleet.WaitHealthy(ctx, stage.WaitTimeout); err != nil {
		return fmt.Errorf("the cluster does not form: %w", err)
	}
	var err error
	r.claimants = !slices.Contains(slices.Collect(maps.Values(r.older)), true)
	r.initial, r.since, err = load.Prepare(ctx, r.fleet.Endpoints(), r.claimants)
	r.initial.RemembersDeletions = r.claimants
	return err
}

// work runs the clients, the faults and the sampler concurrently.
func (r *run) work(ctx context.Context) error {
	r.rec = load.NewRecorder()
	r.sampler = newSampler(r.fleet, r.rec)
	watching, stopWatch := context.WithCancel(ctx)
	defer stopWatch()
	loadCtx, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	var wait sync.WaitGroup
	var loadErr error
	if err := r.beginWatching(ctx); err != nil {
		return err
	}
	r.late = &lagProbe{now: r.rec.Now}
	wait.Go(func() { r.sampler.run(watching) })
	wait.Go(func() { r.late.run(watching) })
	loaded := make(chan struct{})
	go func() {
		defer close(loaded)
		loadErr = load.Run(loadCtx, r.loadConfig())
	}()
	err := r.schedule(ctx)
	if unhealthy, ok := errors.AsType[*unhealthyError](err); ok {
		r.unhealthy, err = unhealthy, nil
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
		Bulk:      slices.ContainsFunc(r.Faults, func(name string) bool { return faultNamed(name).fillsLog }),
		Claimants: r.claimants, Numbered: r.initial.Numbered, StoresConditions: r.initial.StoresConditions,
		Recorder: r.rec, Running: r.fleet.Running, Pause: &r.pauseLoad,
	}
}

// save writes v as JSON to the run's directory.
func (p plan) save(name string, v any) error {
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(p.dir, name), b, 0o600)
}
