package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/simnet"
	"github.com/treenode/treenode/internal/testing/slowtest"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// shortLease is the shortest lease that the store accepts, in seconds.
const shortLease = 5

// calmDuration is how long clients go on after the faults. Each election renews the leases, so few run out before.
const calmDuration = 15 * time.Second

// workload is a history whose clients repeat each request until its outcome is known.
type workload struct {
	*history    // of the current cluster
	restoredDir string

	lock   sync.Mutex
	counts map[string]int
}

// playWorkloads calls play for each seed. Each of the wanted events must have been counted in the end.
func playWorkloads(t *testing.T, play func(*workload), wanted ...string) {
	slowtest.Skip(t)
	first := testseed.Get(t)
	counts := map[string]int{}
	for i := range uint64(max(1, historyCount()/6)) { //nolint:gosec // a small count
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			dir, restoredDir := dataDir(t), dataDir(t)
			synctest.Test(t, func(t *testing.T) {
				w := &workload{history: newHistory(t, first+i, dir), restoredDir: restoredDir, counts: counts}
				defer func() { w.close() }() // a restore replaces the history
				play(w)
			})
		})
	}
	t.Log(counts)
	for _, what := range wanted {
		if counts[what] == 0 {
			t.Errorf("got no event of the kind %q, want some", what)
		}
	}
}

// amidFaults calls each client again and again, in a goroutine of its own, while faults are injected.
// It returns a state from that time.
func (w *workload) amidFaults(clients ...func(*rand.Rand)) (backup *cluster.View) {
	var working sync.WaitGroup
	for i, step := range clients {
		working.Go(func() {
			for random := w.random(300 + uint64(i)); !w.healing.Load(); { //nolint:gosec // small
				step(random)
			}
		})
	}
	working.Go(func() {
		random := w.random(10)
		time.Sleep(between(random, faultDuration/2, faultDuration-5*time.Second))
		backup = w.read(random)
	})
	w.inject()
	w.heal()
	w.network.SetConditions(simnet.Conditions{})
	time.Sleep(calmDuration)
	w.healing.Store(true)
	working.Wait()
	return backup
}

// loseCluster stops the cluster, and prepares the nodes of another for restoreFrom.
func (w *workload) loseCluster() {
	w.close()
	w.history = newHistory(w.t, w.seed+1<<32, w.restoredDir)
}

// change proposes a transaction.
func (w *workload) change(random *rand.Rand, txn tree.Txn) (result fsm.Result) {
	cmd := fsm.Command{RequestID: requestID(random), Txn: txn}
	w.retry(random, func(ctx context.Context, node *cluster.Node) (err error) {
		result, err = node.Propose(ctx, cmd)
		return err
	})
	return result
}

// tryChange reports whether a transaction without preconditions was accepted.
func (w *workload) tryChange(random *rand.Rand, ops ...tree.Op) bool {
	return w.change(random, tree.Txn{Ops: ops}).Refused == nil
}

func (w *workload) mustChange(random *rand.Rand, ops ...tree.Op) {
	if refused := w.change(random, tree.Txn{Ops: ops}).Refused; refused != nil {
		w.t.Errorf("%+v: got the rejection %v, want none", ops, refused)
	}
}

// choose lets the leader find the resources on one machine, and reports whether the claim or amendment was accepted.
func (w *workload) choose(random *rand.Rand, c candidates.Choice, resources ...candidates.Resource) bool {
	c.Request = candidates.Request{Rules: candidates.OneMachine, Nested: true}
	if len(resources) > 0 {
		c.Request.Groups = []candidates.Group{{Resources: resources}}
	}
	q := cluster.SchedulingRequest{RequestID: requestID(random), Fingerprint: fsm.RequestFingerprint{1}, Choice: c}
	var result fsm.Result
	w.retry(random, func(ctx context.Context, node *cluster.Node) (err error) {
		result, err = node.Choose(ctx, q)
		return err
	})
	return result.Refused == nil
}

// amend is like choose for an amendment.
func (w *workload) amend(random *rand.Rand, consumer tree.UUID, a candidates.Amendment, resources ...candidates.Resource) bool {
	return w.choose(random, candidates.Choice{Consumers: []tree.ConsumerClaim{{Consumer: consumer}}, Amend: &a}, resources...)
}

// read returns the current state.
func (w *workload) read(random *rand.Rand) (view *cluster.View) {
	w.retry(random, func(ctx context.Context, node *cluster.Node) (err error) {
		view, err = node.Read(ctx, cluster.Linearizable, 0)
		return err
	})
	return view
}

// retry calls f with random nodes until it succeeds. It ends the test's goroutine if that takes too long.
func (w *workload) retry(random *rand.Rand, f func(context.Context, *cluster.Node) error) {
	err := errDown
	for deadline := time.Now().Add(faultDuration + waitTimeout); time.Now().Before(deadline); {
		if node, name := w.randomNode(random); node != nil {
			ctx, cancel := context.WithTimeout(context.Background(), w.randomTimeout(random))
			err = f(ctx, node)
			cancel()
			if err == nil {
				return
			}
			w.checkError(name, err)
		}
		time.Sleep(between(random, time.Millisecond, 300*time.Millisecond))
	}
	w.t.Fatalf("got %v long after the last fault, want a response", err)
}

func (w *workload) count(what string, n int) {
	w.lock.Lock()
	defer w.lock.Unlock()
	w.counts[what] += n
}

// countIf counts one event if it has happened, and returns happened.
func (w *workload) countIf(what string, happened bool) bool {
	if happened {
		w.count(what, 1)
	}
	return happened
}

func release(consumer tree.UUID) tree.Op { return tree.Release{Consumers: []tree.UUID{consumer}} }

func claimOf(consumer tree.UUID, allocations ...tree.AllocationOf) tree.Claim {
	return tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: consumer, Allocations: allocations}}}
}

// allocationsOf returns a claim's allocations with their ids.
func allocationsOf(c tree.Consumer) (all []tree.AllocationOf) {
	for j, a := range c.Allocations() {
		all = append(all, tree.AllocationOf{Provider: tree.ByName(a.Provider.Name()), Class: a.Class, Amount: a.Amount, IDs: c.IDs(j)})
	}
	return all
}

// createMachine returns the operations that create a marked machine.
func createMachine(random *rand.Rand, name, parent string, inventories []tree.InventoryOf) []tree.Op {
	return []tree.Op{
		tree.CreateProvider{UUID: requestID(random), Name: name, Parent: tree.ByName(parent)},
		tree.SetInventories{Provider: tree.ByName(name), Inventories: inventories},
		tree.ChangeTraits{Mode: tree.Add, Provider: tree.ByName(name), Traits: []string{"COMPUTE_NODE"}},
	}
}

func pick[T any](random *rand.Rand, all []T) T { return all[random.IntN(len(all))] }
