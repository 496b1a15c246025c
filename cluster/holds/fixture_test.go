package holds

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// begun is the cluster's time at the beginning of a test.
const begun tree.Time = 1_700_000_000_000_000

// world is a cluster whose nodes share one state.
type world struct {
	t        testing.TB
	changed  signal.Broadcast
	start    time.Time
	requests atomic.Uint64

	mu      sync.Mutex
	machine *fsm.Machine
	view    *fsm.View
	leader  *node // that a majority follows
	silent  int
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, start: time.Now(), machine: fsm.New(nil)}
	w.append(fsm.EncodeLevel(w.now(), fsm.Level))
	w.apply(
		tree.CreateProvider{UUID: tree.UUID{1}, Name: "farm"},
		tree.SetInventories{Provider: tree.ByName("farm"), Inventories: []tree.InventoryOf{{
			Class: "PGPU", Inventory: tree.Inventory{Total: 1 << 30, MinUnit: 1, MaxUnit: 1 << 30, StepSize: 1, Ratio: tree.One},
		}}},
	)
	return w
}

func (w *world) now() tree.Time { return begun + tree.Time(time.Since(w.start).Microseconds()) }

func (w *world) apply(ops ...tree.Op) {
	w.t.Helper()
	var id tree.UUID // of version 8, by the cluster's time
	binary.BigEndian.PutUint64(id[:], uint64(w.now()/1000)<<16|0x8000)
	binary.BigEndian.PutUint64(id[8:], 1<<63|w.requests.Add(1))
	command, err := fsm.Command{RequestID: id, Txn: tree.Txn{Ops: ops}}.Encode()
	if err != nil {
		w.t.Fatal(err)
	}
	w.append(fsm.EncodeBatch(w.now(), [][]byte{command}))
}

func (w *world) append(entry []byte) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	results, err := w.machine.Apply(w.machine.View().Index+1, entry)
	if err != nil || len(results) > 0 && results[0].Refused != nil {
		w.t.Fatal(results, err)
	}
	w.view = w.machine.View()
}

// hold claims for a new consumer that the operation ends.
func (w *world) hold(o tree.SetHold) tree.UUID {
	w.t.Helper()
	w.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{
		Consumer: o.Consumer, Allocations: []tree.AllocationOf{{Provider: tree.ByName("farm"), Class: "PGPU", Amount: 1}},
	}}}, o)
	return o.Consumer
}

func (w *world) holds(consumer tree.UUID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, there := w.view.Tree.FindConsumer(consumer)
	return there
}

// elect has a node lead, and the one before not know of it. Nil is no leader at all.
func (w *world) elect(n *node) {
	w.mu.Lock()
	w.leader = n
	w.mu.Unlock()
	if n != nil {
		n.lead()
	}
	w.changed.Send()
}

// node has a Keeper of its own.
type node struct {
	*world
	*Keeper
	name   string
	depose context.CancelFunc
	// before is called before an end is written, with an error in its place.
	before func(tree.Op) error
	// thaws is until when the node is frozen, from the beginning of the world: whatever it
	// does next, it does then.
	thaws atomic.Int64
}

func (n *node) freeze(d time.Duration) {
	n.thaws.Store(max(n.thaws.Load(), int64(time.Since(n.start)+d)))
}

func (n *node) thaw() {
	for left := n.thaws.Load() - int64(time.Since(n.start)); left > 0; left = n.thaws.Load() - int64(time.Since(n.start)) {
		time.Sleep(time.Duration(left))
	}
}

func (w *world) join(name string) *node {
	n := &node{world: w, name: name, depose: func() {}}
	n.Keeper = New(Config{
		Replica: n, Others: n, Log: hclog.NewNullLogger(), Timeout: 10 * time.Second, Confirm: n.confirm, Write: n.write, Heartbeat: n.heartbeat,
		Observe: func(e event.Event) { w.mu.Lock(); w.silent += e.Count; w.mu.Unlock() },
	})
	return n
}

// lead begins a term, which ends by depose.
func (n *node) lead() {
	ctx, cancel := context.WithCancel(context.Background())
	n.depose = cancel
	n.t.Cleanup(cancel)
	n.append(fsm.EncodeBatch(n.now(), nil))
	go n.Keep(ctx)
}

func (n *node) View() *fsm.View {
	n.thaw()
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.view
}

func (n *node) Leader() (addr string, self, ok bool) {
	n.thaw()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leader == nil {
		return "", false, false
	}
	return n.leader.name, n.leader == n, true
}

func (n *node) LeaderChanged() <-chan struct{} { return n.changed.Wait() }
func (n *node) Usable() error                  { return nil }
func (n *node) Stamp() (tree.Time, error)      { n.thaw(); return n.now(), nil }

func (n *node) UntilReplaced(ctx context.Context, leader string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for ctx.Err() == nil {
			changed := n.changed.Wait()
			if now, _, ok := n.Leader(); ok && now != leader {
				cancel()
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}

func (n *node) confirm(ctx context.Context) error {
	select {
	case <-time.After(time.Millisecond):
	case <-ctx.Done():
	}
	if _, self, _ := n.Leader(); !self {
		return errs.New(errs.NoLeader, nil, "others follow another")
	}
	return nil
}

func (n *node) heartbeat() error {
	if _, self, _ := n.Leader(); !self {
		return errs.New(errs.NoLeader, nil, "this node does not lead")
	}
	n.append(fsm.EncodeBatch(n.now(), nil))
	return nil
}

func (n *node) write(op tree.Op) error {
	if n.before != nil {
		if err := n.before(op); err != nil {
			return err
		}
	}
	if _, self, _ := n.Leader(); !self {
		return errs.New(errs.NoLeader, nil, "this node does not lead")
	}
	n.apply(op)
	return nil
}

func (n *node) Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error) {
	n.mu.Lock()
	leader := n.leader
	n.mu.Unlock()
	if verb != peer.VerbRenew || leader == nil || leader.name != addr {
		return nil, &peer.CallError{Addr: addr, Err: context.DeadlineExceeded}
	}
	type answer struct {
		body []byte
		err  error
	}
	answers := make(chan answer, 1)
	go func() {
		leader.thaw()
		b, err := leader.Answer(ctx, body)
		answers <- answer{b, err}
	}()
	select {
	case a := <-answers:
		return a.body, a.err
	case <-ctx.Done():
		return nil, &peer.CallError{Addr: addr, Sent: true, Err: ctx.Err()}
	}
}
