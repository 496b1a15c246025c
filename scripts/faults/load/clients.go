package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/transport/wire"
)

// Client timeouts are short, to get many attempts during a fault. Only patient clients wait long enough
// for a paused node to resume.
const (
	callTimeout    = 4 * time.Second
	attemptTimeout = 1200 * time.Millisecond
	pinnedTimeout  = 1000 * time.Millisecond
	patientTimeout = 12 * time.Second
	// avoidFor is how long a client stops pinning calls to a node that failed to respond to one.
	avoidFor = 5 * time.Second
	// largeWriteInterval is the time between large writes.
	largeWriteInterval = 40 * time.Millisecond
)

// Config describes the load.
type Config struct {
	Endpoints []string
	Clients   int
	// Rate is the combined operations per second of all clients.
	Rate int
	Seed uint64
	// Bulk adds a client that writes several megabytes a second.
	Bulk bool
	// Claimants adds the clients that wait in the queue. Prepare must have set their limit.
	Claimants bool
	// Numbered gives hosts ids when they are created again, and adds amendments. It must be as in the state that Prepare returned.
	Numbered bool
	// StoresConditions lets moves rely on the conditions that a claim remembers. It must be as in that state too.
	StoresConditions bool
	// Since is the index at which the history begins, and the minimum index of all session reads.
	Since    uint64
	Recorder *Recorder
	// Running reports whether the driver believes that the node at an endpoint is running. Clients
	// rarely call one that is not.
	Running func(endpoint int) bool
	// Pause pauses all calls while it is locked for writing.
	Pause *sync.RWMutex
}

// Prepare creates the initial data and returns its state and index. If all nodes are current, it also sets the
// claimants' project limit and numbers some inventories.
func Prepare(ctx context.Context, endpoints []string, current bool) (s check.State, since uint64, err error) {
	c, err := client.New(endpoints)
	if err != nil {
		return s, 0, err
	}
	defer c.Close()
	var t wire.Txn
	add := func(p int, parent int8, total int32) {
		uuid := check.ProviderUUID(p)
		t.Ops = append(t.Ops, wire.Op{CreateProvider: &wire.CreateProvider{UUID: uuid, Name: check.ProviderName(p), Parent: parentOf(parent)}})
		if total > 0 {
			t.Ops = append(t.Ops, wire.Op{SetInventories: &wire.ChangeInventories{Provider: uuid, Inventories: numberedIf(current && check.IsNumbered(p), total)}})
		}
	}
	for p := range check.Providers {
		switch {
		case check.IsHost(p):
			add(p, check.RackA, check.FixedTotal)
		case check.IsHalf(p):
			add(p, check.PairRoot, 1)
		case p == check.Pool:
			add(p, check.NoParent, check.PoolTotal)
		case check.IsMachine(p):
			add(p, check.NoParent, check.Movers)
			t.Ops = append(t.Ops, wire.Op{SetTraits: &wire.ChangeTraits{Provider: check.ProviderUUID(p), Traits: []string{"COMPUTE_NODE", check.Trait}}})
		default:
			add(p, check.NoParent, 0)
		}
	}
	if _, err := c.Txn(ctx, t); err != nil {
		return s, 0, fmt.Errorf("create the fixture: %w", err)
	}
	if current {
		if _, err := c.SetLimit(ctx, check.LimitedProject, check.Class, check.ProjectLimit); err != nil {
			return s, 0, fmt.Errorf("set the limit: %w", err)
		}
	}
	o := &check.Op{Kind: check.ReadProviders, Level: check.Linearizable}
	if err := send(ctx, c, o); err != nil {
		return s, 0, fmt.Errorf("read the fixture: %w", err)
	}
	s.Revision, s.Providers = o.Revision, *o.Providers
	s.Numbered, s.StoresConditions = current, current
	return s, o.Index, nil
}

// Run runs the clients until the context ends, and returns when their last calls have completed or
// timed out.
func Run(ctx context.Context, c Config) error {
	var wait sync.WaitGroup
	clients := make([]*worker, c.Clients)
	for i := range clients {
		w, err := newWorker(i, c)
		if err != nil {
			return err
		}
		clients[i] = w
	}
	for _, w := range clients {
		wait.Go(func() { w.work(ctx, w.callOnce) })
	}
	if c.Bulk {
		w, err := newWorker(c.Clients, c)
		if err != nil {
			return err
		}
		w.interval = largeWriteInterval
		wait.Go(func() { w.work(ctx, w.writeLarge) })
	}
	var err error
	if c.Claimants {
		err = runClaimants(ctx, c)
	}
	wait.Wait()
	return err
}

// worker is one client.
type worker struct {
	number    int
	config    Config
	client    *client.Client
	r         *rand.Rand
	choose    chooser
	patient   bool
	avoid     map[string]time.Time
	interval  time.Duration
	completed []completedWrite // in the order of their return
}

// patientEvery makes every seventh client patient.
const patientEvery = 7

func newWorker(i int, c Config) (*worker, error) {
	w := &worker{
		number: i, config: c, avoid: map[string]time.Time{},
		r:        rand.New(rand.NewPCG(c.Seed, uint64(i))), //nolint:gosec // repeatable, not secret
		patient:  i%patientEvery == patientEvery-1,
		interval: time.Duration(c.Clients) * time.Second / time.Duration(c.Rate),
	}
	w.choose = chooser{r: w.r, nextPairTotal: int32(1000 + i), pairStep: int32(c.Clients), numbered: c.Numbered} //nolint:gosec // small
	w.choose.storesConditions = c.StoresConditions
	// Each client starts with a different node.
	endpoints := append(append([]string{}, c.Endpoints[i%len(c.Endpoints):]...), c.Endpoints[:i%len(c.Endpoints)]...)
	attempt := attemptTimeout
	if w.patient {
		attempt = patientTimeout
	}
	var err error
	w.client, err = client.New(endpoints, client.WithTimeout(callTimeout), client.WithAttemptTimeout(attempt),
		client.WithBackoff(20*time.Millisecond, 250*time.Millisecond))
	return w, err
}

func (w *worker) work(ctx context.Context, once func()) {
	defer w.client.Close()
	next := time.Now()
	for {
		wait := time.NewTimer(time.Until(next))
		select {
		case <-ctx.Done():
			wait.Stop()
			return
		case <-wait.C:
		}
		// A delayed client does not speed up to catch up.
		next = time.Now().Add(w.interval/2 + time.Duration(w.r.Int64N(int64(w.interval))))
		w.config.Pause.RLock()
		once()
		w.config.Pause.RUnlock()
	}
}

// writeLarge makes one large write.
func (w *worker) writeLarge() {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	Record(ctx, w.client, w.config.Recorder, &check.Op{Client: w.number, Kind: check.WriteBulk})
}

// callOnce makes one call. It uses its own timeout instead of the run's context, because a canceled
// call proves nothing.
func (w *worker) callOnce() {
	if !w.patient && w.r.IntN(100) < replayPercent && w.replay() {
		return
	}
	o := w.choose.write()
	if w.patient || w.r.IntN(100) < 45 {
		o = w.choose.read()
	}
	o.Client = w.number
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	if w.patient {
		ctx, cancel = context.WithTimeout(context.Background(), patientTimeout)
	}
	defer cancel()
	if node, ok := w.pin(o); ok {
		o.Node = node
		ctx = client.WithEndpoint(ctx, node)
		if !w.patient {
			ctx, cancel = context.WithTimeout(ctx, pinnedTimeout)
			defer cancel()
		}
	}
	ctx = client.WithMinIndex(ctx, w.config.Since)
	o.MinIndex = w.config.Since
	id, err := client.NewRequestID()
	if err == nil && !o.Kind.Reads() {
		ctx = client.WithRequestID(ctx, id)
	}
	Record(ctx, w.client, w.config.Recorder, o)
	if err == nil && !o.Kind.Reads() {
		w.remember(o, id)
	}
	w.choose.observe(o)
	if o.Node != "" && o.Outcome != check.OK && o.Outcome != check.Rejected {
		w.avoid[o.Node] = time.Now().Add(avoidFor)
	}
}

// pin decides whether to send o to one specific node, and returns it. Most stale reads and calls of
// patient clients are pinned, and some of the others.
func (w *worker) pin(o *check.Op) (string, bool) {
	index := w.r.IntN(len(w.config.Endpoints))
	node := w.config.Endpoints[index]
	if w.r.IntN(10) > 0 && !w.config.Running(index) {
		return "", false
	}
	chance := 25
	if o.Level == check.Stale || w.patient {
		chance = 90
	}
	return node, w.r.IntN(100) < chance && time.Now().After(w.avoid[node])
}

// Record makes one call and records its outcome. A session read requests at least o.MinIndex.
func Record(ctx context.Context, c *client.Client, r *Recorder, o *check.Op) {
	o.MinIndex = max(o.MinIndex, c.Index())
	o.Call = r.Now()
	err := send(ctx, c, o)
	o.Return = r.Now()
	var unexpected *Unexpected
	switch {
	case err == nil:
		o.Outcome = check.OK
	case o.Level == check.Stale && client.CodeOf(err) == wire.CodeProviderNotFound:
		// A node that has just started may not have the roots yet, and a stale read may show that.
		r.skip()
		return
	case notServed(o, err):
		return
	case errors.As(err, &unexpected), o.Kind.Reads() && o.Kind != check.ReadConsumer && client.IsRejected(err):
		r.keep(&r.strange, fmt.Sprintf("%s: %v", o, err))
		return
	case client.IsRejected(err):
		o.Outcome, o.Code = check.Rejected, string(client.CodeOf(err))
	case client.IsNotApplied(err), o.Kind.Reads():
		r.skip()
	default:
		o.Outcome = check.Unknown
	}
	if client.IsInternal(err) {
		r.keep(&r.internal, fmt.Sprintf("%s: %v", o, err))
	}
	if o.Outcome != "" {
		r.add(o)
	}
}
