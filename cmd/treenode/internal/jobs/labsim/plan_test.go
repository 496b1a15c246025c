package labsim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// plan is everything that a seed determines.
type plan struct {
	seed                    uint64
	nodes, machines, people int
	fair                    bool    // the order of the queue
	submitFraction          float64 // the fraction of the eligible jobs that are submitted instead of run
	longestJob              time.Duration
	steps                   []step
}

// step is one occurrence of an event. It has its own random stream, so that it makes similar choices
// when other steps are removed.
type step struct {
	at     time.Duration
	event  *event
	stream uint64
	needed bool // the history can't end without it
}

func newRandom(seed, stream uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, stream)) //nolint:gosec // the simulation must be reproducible
}

func newPlan(seed uint64) plan {
	r := newRandom(seed, 0)
	p := plan{seed: seed, nodes: pick(r, []int{1, 1, 2, 3, 3}), machines: 2 + r.IntN(3), people: 3 + r.IntN(3)}
	p.longestJob = pick(r, []time.Duration{20 * time.Second, time.Minute, 5 * time.Minute, 5 * time.Minute})
	enabled := subset(r, events)
	var at time.Duration
	for i := range uint64(16 + r.IntN(12)) { //nolint:gosec // small
		p.steps = append(p.steps, step{at: at, event: pick(r, enabled), stream: 1 + i})
		at += between(r, 0, pick(r, []time.Duration{time.Second, 4 * time.Second, 12 * time.Second}))
	}
	p.fair = seed%2 == 1
	p.addAccessSteps()
	p.addScenes()
	p.addSubmitSteps(at)
	p.addGateSteps(at)
	p.addUpgradeSteps()
	p.addBootScene(at)
	p.addMirrorStep()
	p.addFirstScene()
	p.addForecastScene()
	p.addBusyGPUScene()
	p.useHolderSteps()
	p.useIdleSteps()
	p.useRequeueSteps()
	p.useWaiterSteps()
	p.usePipelineSteps()
	slices.SortStableFunc(p.steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return p
}

// subset picks the events of a history, and repeats each by its weight.
func subset(r *rand.Rand, from []event) (enabled []*event) {
	for i, e := range from {
		if r.IntN(e.oneIn) == 0 {
			enabled = append(enabled, slices.Repeat([]*event{&from[i]}, e.weight)...)
		}
	}
	return enabled
}

func (p plan) String() string {
	return fmt.Sprintf("seed %d: %d nodes, %d machines, %d people, fair order: %t", p.seed, p.nodes, p.machines, p.people, p.fair)
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// pickIf returns a random element that satisfies ok, or nil.
func pickIf[T any](r *rand.Rand, from []*T, ok func(*T) bool) *T {
	if from = filter(from, ok); len(from) == 0 {
		return nil
	}
	return pick(r, from)
}

// pickFirst returns the first element that satisfies ok, or nil.
func pickFirst[T any](from []*T, ok func(*T) bool) *T {
	if i := slices.IndexFunc(from, ok); i >= 0 {
		return from[i]
	}
	return nil
}

func filter[T any](from []T, ok func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(from), func(v T) bool { return !ok(v) })
}

func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low))).Truncate(time.Millisecond)
}

// seconds returns a whole number of seconds from low to high.
func seconds(r *rand.Rand, low, high int) time.Duration {
	return time.Duration(low+r.IntN(high-low+1)) * time.Second
}
