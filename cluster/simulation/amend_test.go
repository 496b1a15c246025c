package simulation

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// amenders is the number of clients that change one claim.
const amenders = 5

var amendHosts = [2]string{"host-0", "host-1"}

// amendedClaim models a claim on one of two hosts, with ids of their parent.
type amendedClaim struct {
	host       int
	amount     int64
	ids        int
	firstID    idset.ID
	generation uint64
}

// amendEvent is an acknowledged write with its effect on the model, or a read with what it has seen.
type amendEvent struct {
	revision uint64
	name     string
	effect   func(*amendedClaim) // nil for a read
	seen     amendedClaim
}

// amendRun is a history in which clients amend and replace one claim.
type amendRun struct {
	*workload
	consumer tree.UUID
	events   []amendEvent // guarded by lock
}

func TestAmendmentsAmidFaults(t *testing.T) {
	playWorkloads(t, func(w *workload) { (&amendRun{workload: w}).play() }, "replacement", "named addition", "found addition", "move", "repeated")
}

func (r *amendRun) play() {
	if _, ok := r.begin(); !ok {
		return
	}
	random := r.random(8)
	ops := []tree.Op{tree.CreateProvider{UUID: requestID(random), Name: poolName(0)}, tree.SetInventories{Provider: poolRef(0), Inventories: poolInventories(1, 1001)}}
	for _, name := range amendHosts {
		ops = append(ops, createMachine(random, name, poolName(0), total(1000))...)
	}
	r.consumer = requestID(random)
	r.mustChange(random, append(ops, r.replacement(0))...)
	r.observe(random)

	client := func(random *rand.Rand) {
		r.write(random)
		r.observe(random)
		// The pauses are multiples of a common period, so that the clients often write at the same moment.
		const period = 200 * time.Millisecond
		time.Sleep(time.Until(time.Now().Truncate(period).Add(period << random.IntN(3))))
	}
	r.amidFaults(slices.Repeat([]func(*rand.Rand){client}, amenders)...)
	r.observe(random)
	r.compareWithModel()
}

func (r *amendRun) replacement(host int) tree.Op {
	return tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: r.consumer, Allocations: []tree.AllocationOf{
		{Provider: tree.ByName(amendHosts[host]), Class: class, Amount: 1}, {Provider: poolRef(0), Class: idClass, Amount: 1},
	}}}}
}

// write makes a random change, and retries it until its outcome is known. The hosts and the pool always have room for it.
func (r *amendRun) write(random *rand.Rand) {
	q := cluster.SchedulingRequest{RequestID: requestID(random), Fingerprint: fsm.RequestFingerprint{1}, Choice: candidates.Choice{
		Request: candidates.Request{Rules: candidates.OneMachine, Nested: true}, Consumers: []tree.ConsumerClaim{{Consumer: r.consumer}},
		Amend: &candidates.Amendment{},
	}}
	var e amendEvent
	var result fsm.Result
	switch random.IntN(4) {
	case 0:
		host := random.IntN(len(amendHosts))
		e.name, e.effect = "replacement", func(c *amendedClaim) {
			*c = amendedClaim{host: host, amount: 1, ids: 1, firstID: c.firstID, generation: c.generation}
		}
		result = r.change(random, tree.Txn{Ops: []tree.Op{r.replacement(host)}})
		q.Choice.Amend = nil
	case 1:
		e.name, e.effect = "named addition", func(c *amendedClaim) { c.ids++ }
		q.Choice.Amend.Add = []candidates.Part{{Provider: poolName(0), Class: idClass, Amount: 1}}
	case 2:
		e.name, e.effect = "found addition", func(c *amendedClaim) { c.amount++ }
		q.Choice.Request.Groups = []candidates.Group{{Resources: []candidates.Resource{{Class: class, Amount: 1}}}}
	default:
		e.name, e.effect = "move", func(c *amendedClaim) { c.host = 1 - c.host }
		q.Choice.Amend.Move = &candidates.Move{}
	}
	if q.Choice.Amend != nil {
		attempts := 0
		r.retry(random, func(ctx context.Context, node *cluster.Node) (err error) {
			attempts++
			result, err = node.Choose(ctx, q)
			return err
		})
		r.count("repeated", min(1, attempts-1))
	}
	if result.Refused != nil {
		r.t.Errorf("%s: got the rejection %v, want none", e.name, result.Refused)
		return
	}
	e.revision = result.Revision
	r.count(e.name, 1)
	r.record(e)
}

func (r *amendRun) observe(random *rand.Rand) {
	view := r.read(random)
	claim, ok := view.Tree.FindConsumer(r.consumer)
	if !ok || len(claim.Allocations()) != 2 {
		r.t.Errorf("at index %d, the claim is not on exactly one host and the pool", view.Index)
		return
	}
	seen := amendedClaim{generation: claim.Generation()}
	for j, a := range claim.Allocations() {
		if a.Class == idClass {
			seen.ids, seen.firstID = claim.IDs(j).Len(), claim.IDs(j).At(0)
		} else {
			seen.host, seen.amount = slices.Index(amendHosts[:], a.Provider.Name()), a.Amount
		}
	}
	r.record(amendEvent{revision: view.Tree.Revision(), seen: seen})
}

func (r *amendRun) record(e amendEvent) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.events = append(r.events, e)
}

// compareWithModel applies each acknowledged write once, in the order of the revisions, and compares each read with the result.
func (r *amendRun) compareWithModel() {
	// Reads have no name, and so follow the write of their revision.
	slices.SortStableFunc(r.events, func(a, b amendEvent) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(b.name, a.name))
	})
	want, last := r.events[0].seen, r.events[0]
	for _, e := range r.events {
		if e.effect != nil {
			e.effect(&want)
			want.generation++
			last = e
		} else if e.seen != want {
			r.t.Errorf("at revision %d, after the %s at revision %d: got the claim %+v, want %+v", e.revision, last.name, last.revision, e.seen, want)
			return
		}
	}
}
