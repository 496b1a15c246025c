package scheduler

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

const gpu = "PGPU"

func num(n int) tree.UUID { return tree.UUID{13: byte(n >> 16), 14: byte(n >> 8), 15: byte(n)} } //nolint:gosec // cut into bytes

// farm is a state and a Scheduler, of which it is the Handler.
type farm struct {
	t         testing.TB
	state     *tree.State
	scheduler *Scheduler
	now       time.Time
	at        tree.Time // the cluster's time
	fair      bool
	last      *Round
	occupied  []Occupied
	handover  tree.Time
	pacer     Pacer
	claims    map[*Entry]*testClaim
	permanent map[tree.UUID]bool // consumers whose claims do not end
	arrivals  int

	searches int
	decided  []*Entry // in the current round
	order    []string // the names of all decided claims
}

// newFarm has machines m1, m2 and so on, with the given number of GPUs each.
func newFarm(t testing.TB, machines, gpus int) *farm {
	t.Helper()
	f := &farm{
		t: t, state: tree.New().WithRules(tree.RulesNewest), now: time.Unix(1_000, 0), at: 1,
		permanent: map[tree.UUID]bool{}, claims: map[*Entry]*testClaim{},
	}
	for m := 1; m <= machines; m++ {
		name := fmt.Sprintf("m%d", m)
		ops := []tree.Op{tree.CreateProvider{UUID: num(m), Name: name}, tree.ChangeTraits{Provider: tree.ByName(name), Traits: []string{"COMPUTE_NODE"}}}
		for g := range gpus {
			card := fmt.Sprintf("%s-gpu%d", name, g)
			ops = append(ops, tree.CreateProvider{UUID: num(10_000 + 10*m + g), Name: card, Parent: tree.ByName(name)},
				tree.SetInventories{Provider: tree.ByName(card), Inventories: inventory(gpu, 1)})
		}
		f.apply(ops...)
	}
	f.scheduler = New(func(s *tree.State, consumer tree.UUID) bool {
		_, ends := s.HoldOf(consumer)
		return (ends && !f.permanent[consumer]) || AwaitsCleaner(s, consumer)
	})
	return f
}

func inventory(class string, total int64) []tree.InventoryOf {
	return []tree.InventoryOf{{Class: class, Total: total, MinUnit: 1, MaxUnit: total, StepSize: 1, Ratio: tree.One}}
}

func (f *farm) apply(ops ...tree.Op) {
	f.t.Helper()
	next, _, err := f.state.Apply(f.at, tree.Txn{Ops: ops}, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	f.state = next
}

type testClaim struct {
	name     string
	choice   candidates.Choice
	hard     bool // its search needs more than quickSteps
	ops      []tree.Op
	rejected bool
	within   []tree.UUID
}

type option func(*testClaim)

func below(machine int) option {
	return func(c *testClaim) { c.choice.Request.Below = num(machine) }
}

func project(name string) option {
	return func(c *testClaim) {
		for i := range c.choice.Consumers {
			c.choice.Consumers[i].Project = name
		}
	}
}

func by(user string) option { return func(c *testClaim) { c.choice.Consumers[0].User = user } }

// lasts declares the duration of a job.
func lasts(d time.Duration) option { return func(c *testClaim) { c.choice.For = d.Microseconds() } }

func count(n int) option {
	return func(c *testClaim) {
		for i := 1; i < n; i++ {
			next := c.choice.Consumers[0]
			next.Consumer[0], next.Consumer[1] = byte(i>>8), byte(i) //nolint:gosec // cut into bytes
			c.choice.Consumers = append(c.choice.Consumers, next)
		}
	}
}

func trait(name string) option {
	return func(c *testClaim) { c.choice.Request.Groups[0].Required = [][]string{{name}} }
}

func oneModel(model string) option {
	return func(c *testClaim) { c.choice.Request.GPUs = &candidates.GPUs{Model: model, OneModel: true} }
}

func also(class string, amount int64) option {
	return func(c *testClaim) {
		group := &c.choice.Request.Groups[0]
		group.Resources = append(group.Resources, candidates.Resource{Class: class, Amount: amount})
	}
}

// newClaim returns a claim of project p for GPUs of one machine.
func (f *farm) newClaim(name string, gpus int64, options ...option) *testClaim {
	f.arrivals++
	c := &testClaim{name: name, choice: candidates.Choice{
		Request:   candidates.Request{Groups: make([]candidates.Group, 1), Rules: candidates.OneMachine, Nested: true},
		Consumers: []tree.ConsumerClaim{{Consumer: num(1_000_000 + f.arrivals), Project: "p"}},
		Lease:     30,
	}}
	if gpus > 0 {
		also(gpu, gpus)(c)
	}
	for _, o := range options {
		o(c)
	}
	return c
}

// join queues a claim behind all others.
func (f *farm) join(name string, gpus int64, options ...option) *Entry {
	f.t.Helper()
	c := f.newClaim(name, gpus, options...)
	claim := NewClaim(&c.choice, c.within...)
	claim.unsampled = f.scheduler.uncached
	e, err := f.scheduler.Add(Arrival{Since: tree.Time(f.arrivals)}, claim)
	if err != nil {
		f.t.Fatal(err)
	}
	f.claims[e] = c
	return e
}

func (f *farm) Choose(e *Entry, o Scope) (*tree.State, *tree.Error, error) {
	c := f.claims[e]
	f.searches++
	if c.hard && o.MaxSteps != 0 {
		return nil, nil, candidates.ErrTooHard
	}
	choice := c.choice
	choice.Terms.Backfill = o.Backfill
	Shorten(&choice, o.State)
	placed, next, err := candidates.Choose(o.State, f.at, &choice)
	if _, ok := errors.AsType[*candidates.NoRoom](err); ok {
		return nil, &tree.Error{Code: tree.CodeCapacityExceeded}, nil
	}
	if rejected, ok := errors.AsType[*tree.Error](err); ok {
		return nil, rejected, nil
	}
	c.ops = choice.Ops(placed, 0)
	return next, nil, err
}

func (f *farm) Accept(e *Entry) { f.decided = append(f.decided, e) }

func (f *farm) Reject(e *Entry, _ *tree.Error, _ error) {
	f.claims[e].rejected, f.decided = true, append(f.decided, e)
}

func (f *farm) input() Input {
	return Input{State: f.state, At: f.at, Fair: f.fair, Occupied: f.occupied, Pacer: f.pacer, handover: f.handover}
}

// status is what the scheduler says about an entry.
type status struct {
	Explanation
	Ahead   int
	Start   tree.Time
	FitsFor int64
}

func (f *farm) status(e *Entry) status {
	forecast := f.forecast()
	return status{f.scheduler.Explain(e), forecast.Ahead(e), forecast.Start(e), forecast.FitsFor(e, f.at)}
}

func (f *farm) forecast() *Forecast {
	return f.scheduler.Simulate(f.input()).Run(func() bool { return false })
}

// serve runs a round and makes the accepted claims. It returns the names of the decided claims,
// with a minus before rejected ones.
func (f *farm) serve() string {
	f.t.Helper()
	f.decided = nil
	f.last = f.scheduler.Round(f.input(), f)
	var names []string
	for _, e := range f.decided {
		if c := f.claims[e]; c.rejected {
			names = append(names, "-"+c.name)
		} else {
			names = append(names, c.name)
			f.apply(c.ops...)
		}
		f.scheduler.Remove(e)
	}
	f.order = append(f.order, names...)
	return strings.Join(names, " ")
}

func (f *farm) want(what, got, want string) {
	f.t.Helper()
	if got != want {
		f.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

// consumer returns the first consumer of the claim with a name.
func (f *farm) consumer(name string) tree.UUID {
	f.t.Helper()
	for _, c := range f.claims {
		if c.name == name {
			return c.choice.Consumers[0].Consumer
		}
	}
	f.t.Fatalf("no claim is called %s", name)
	return tree.UUID{}
}

func (f *farm) release(name string) {
	f.t.Helper()
	f.apply(tree.Release{Consumers: []tree.UUID{f.consumer(name)}})
}

// pass lets time pass.
func (f *farm) pass(d time.Duration) { f.now, f.at = f.now.Add(d), f.at+tree.Time(d.Microseconds()) }

// BenchmarkRound measures a round in which nothing fits.
func BenchmarkRound(b *testing.B) {
	for _, machines := range []int{1, 1000} {
		b.Run(fmt.Sprintf("claims=4000/machines=%d", machines), func(b *testing.B) {
			f := newFarm(b, machines, 4)
			for i := range 4*machines + 4000 {
				f.join("", 1, below(1+i%machines), project(fmt.Sprint(i%2)))
			}
			f.serve()
			for b.Loop() {
				f.serve()
			}
		})
	}
}
