package scheduler

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

func TestFairOrderServesLeastUsedFirst(t *testing.T) {
	f := newFarm(t, 1, 1)
	f.fair = true
	for i := range 3 {
		f.join(fmt.Sprint("ann", i), 1, by("ann"))
	}
	f.want("at first", f.serve(), "ann0")
	f.pass(2 * time.Hour)
	bob, nobody := f.join("bob0", 1, by("bob")), f.join("nobody", 1)
	f.join("bob1", 1, by("bob"))
	f.join("bob2", 1, by("bob"))
	f.serve()
	if first, second := f.status(bob).Ahead, f.status(nobody).Ahead; first != 0 || second != 1 {
		t.Errorf("the newcomers have %d and %d before them, want 0 and 1", first, second)
	}
	for _, next := range []string{"bob0", "nobody", "bob1", "ann1", "bob2", "ann2"} {
		f.release(f.order[len(f.order)-1])
		f.want("next", f.serve(), next)
		f.pass(80 * time.Minute)
	}
}

func TestUsersTakeTurnsWithinARound(t *testing.T) {
	f := newFarm(t, 1, 8)
	f.fair = true
	f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: inventory("VCPU", 8)})
	f.join("ann0", 2, by("ann"))
	f.join("ann1", 1, by("ann"))
	f.join("ann2", 1, also("VCPU", 1), by("ann"))
	f.join("ann3", 1, by("ann"))
	for i := range 5 {
		f.join(fmt.Sprint("bob", i), 1, by("bob"))
	}
	f.want("who is served", f.serve(), "ann0 bob0 bob1 ann1 bob2 ann2 bob3")
}

// Bob has had a GPU, and Ann never has. Neither his claim without a GPU nor that with one waits for her later ones.
func TestGPUTimeDoesNotOrderOtherClaims(t *testing.T) {
	for gpus := range int64(2) {
		f := newFarm(t, 1, 1)
		f.fair = true
		f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: inventory("VCPU", 1)})
		f.join("earlier", 1, by("bob"))
		f.join("ann0", 0, also("VCPU", 1), by("ann"))
		f.serve()
		f.pass(time.Hour)
		f.release("earlier")
		f.join("bob", gpus, also("VCPU", 1), by("bob"))
		f.join("ann1", 0, also("VCPU", 1), by("ann"))
		f.join("cai", 0, also("VCPU", 1), by("cai"))
		f.serve()
		f.want("the order", f.forecastOrder(), "bob ann1 cai")
		f.release("ann0")
		f.want("after the release", f.serve(), "bob")
	}
}

func TestFairOrderDrainsOneMachine(t *testing.T) {
	for fair, want := range map[bool]string{false: "", true: "small"} {
		f := newFarm(t, 2, 4)
		f.fair = fair
		f.join("a", 2, below(1))
		f.join("b", 2, below(2))
		f.serve()
		f.join("four", 4)
		f.join("three", 3)
		f.join("small", 1)
		f.want(fmt.Sprint("with fair = ", fair), f.serve(), want)
	}
}

// A claim for one machine must not keep a later one from reserving another.
func TestFairOrderReservesBesideNamedMachine(t *testing.T) {
	f := newFarm(t, 2, 2)
	f.fair = true
	f.join("a", 1, below(1))
	f.join("b", 1, below(2))
	f.join("named", 2, below(1))
	f.join("anywhere", 2)
	f.join("small", 1)
	f.want("who is served", f.serve(), "a b")
}

// A workloadJob is a job of generateWorkload.
type workloadJob struct {
	user                     string
	gpus                     int64
	submit, length, declared time.Duration
	start                    time.Duration
}

// generateWorkload returns two weeks of jobs for 32 GPUs, in order of submission. Two heavy users start a sweep
// about every two days, and ten light users about one job a day. Half of the jobs declare 1 to 3 times their length.
func generateWorkload(seed uint64) (jobs []*workloadJob) {
	const day = 24 * time.Hour
	r := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // a test's
	around := func(median time.Duration, spread float64) time.Duration {
		return max(time.Minute, min(2*day, time.Duration(float64(median)*math.Exp(spread*r.NormFloat64())))).Round(time.Second)
	}
	add := func(user string, gpus int64, submit, length time.Duration) {
		j := &workloadJob{user: user, gpus: gpus, submit: submit.Round(time.Second), length: length}
		if r.IntN(2) == 0 {
			j.declared = time.Duration(float64(length) * (1 + 2*r.Float64())).Round(time.Second)
		}
		jobs = append(jobs, j)
	}
	for u := range 12 {
		name, every := fmt.Sprint("light", u), day
		if u < 2 {
			name, every = fmt.Sprint("heavy", u), 2*day
		}
		for at := time.Duration(r.ExpFloat64() * float64(every)); at < 14*day; at += time.Duration(r.ExpFloat64() * float64(every)) {
			if u >= 2 {
				add(name, []int64{1, 1, 1, 2, 4, 8}[r.IntN(6)], at, around(2*time.Hour, 1.2))
				continue
			}
			for i := range 50 + r.IntN(100) {
				add(name, 1, at+time.Duration(i)*time.Second, around(4*time.Hour, 0.5))
			}
		}
	}
	slices.SortStableFunc(jobs, func(a, b *workloadJob) int { return cmp.Compare(a.submit, b.submit) })
	return jobs
}

// play runs a workload in virtual time, and sets the start of each job.
func (f *farm) play(jobs []*workloadJob) {
	f.t.Helper()
	byName, ends, now := map[string]*workloadJob{}, map[string]time.Duration{}, time.Duration(0)
	for next := 0; next < len(jobs) || len(ends) > 0; {
		at, ending := time.Duration(math.MaxInt64), ""
		for name, end := range ends {
			if end < at || end == at && name < ending {
				at, ending = end, name
			}
		}
		if next < len(jobs) && jobs[next].submit < at {
			at, ending = jobs[next].submit, ""
		}
		f.pass(at - now)
		if now = at; ending != "" {
			f.release(ending)
			delete(ends, ending)
		} else {
			j, name := jobs[next], fmt.Sprint(next)
			byName[name], next = j, next+1
			f.join(name, j.gpus, by(j.user), lasts(j.declared), func(c *testClaim) { c.choice.Request.Prefer = candidates.Pack })
		}
		served := len(f.order)
		f.serve()
		for _, name := range f.order[served:] {
			byName[name].start, ends[name] = now, now+byName[name].length
		}
	}
	if len(f.order) != len(jobs) {
		f.t.Fatalf("%d jobs were served, want %d", len(f.order), len(jobs))
	}
}

// BenchmarkOrders compares the waits under both orders, in hours, as means over ten workloads.
func BenchmarkOrders(b *testing.B) {
	const workloads = 10
	for _, order := range []string{"arrival", "fair"} {
		b.Run(order, func(b *testing.B) {
			metrics := map[string]float64{}
			for b.Loop() {
				clear(metrics)
				for seed := range uint64(workloads) {
					f, jobs := newFarm(b, 4, 8), generateWorkload(seed)
					f.fair = order == "fair"
					f.play(jobs)
					waits := map[string][]float64{}
					for _, j := range jobs {
						kind := j.user[:len("light")]
						waits[kind] = append(waits[kind], (j.start - j.submit).Hours())
						metrics["load"] += float64(j.gpus) * j.length.Hours() / (32 * 14 * 24)
					}
					for kind, all := range waits {
						metrics[kind+"-longest"] += slices.Max(all)
						for _, wait := range all {
							metrics[kind+"-mean"] += wait / float64(len(all))
						}
					}
				}
			}
			for name, sum := range metrics {
				b.ReportMetric(sum/workloads, name)
			}
		})
	}
}
