package simnet

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/treenode/treenode/cluster/peer"
)

// Conditions describes the delay, loss and duplication that apply to all traffic.
type Conditions struct {
	MaxDelay        time.Duration
	Loss, Duplicate float64 // probabilities: of losing each request or response, and of duplicating a request
}

// Network connects simulated nodes and their clients. It is safe for concurrent use.
type Network struct {
	mu         sync.Mutex
	seed       uint64
	random     map[[2]string]*rand.Rand // from, to
	conditions Conditions
	cut        map[[2]string]bool       // from, to
	lag        map[string]time.Duration // extra delay of traffic to an address
	changed    chan struct{}            // closed when cut changes
	endpoints  map[string]*endpoint
	listeners  map[string]*listener
	counts     Counts
	// onlyUnanswered is set by DuplicateOnlyUnanswered.
	onlyUnanswered bool
}

// Counts says what has happened to the calls and streams between nodes.
type Counts struct{ Calls, Lost, Duplicated, Reset int }

// New returns a network without delays or faults. The seed determines the faults that are set later.
func New(seed uint64) *Network {
	return &Network{
		seed: seed, random: map[[2]string]*rand.Rand{}, cut: map[[2]string]bool{}, lag: map[string]time.Duration{},
		changed: make(chan struct{}), endpoints: map[string]*endpoint{}, listeners: map[string]*listener{},
	}
}

// DuplicateOnlyUnanswered limits duplicates to calls whose response is lost. Over TCP, only such a call can arrive late.
func (n *Network) DuplicateOnlyUnanswered() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.onlyUnanswered = true
}

// Counts returns the counts so far.
func (n *Network) Counts() Counts {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.counts
}

// linked reports whether traffic can flow from one address to another.
func (n *Network) linked(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cut[[2]string{from, to}]
}

// linksChanged returns a channel that is closed at the next call of SetPartitions.
func (n *Network) linksChanged() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

// SetPartitions cuts the links for which broken returns true, and restores all others.
func (n *Network) SetPartitions(addresses []string, broken func(from, to string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = map[[2]string]bool{}
	for _, from := range addresses {
		for _, to := range addresses {
			if from != to && broken(from, to) {
				n.cut[[2]string{from, to}] = true
			}
		}
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// SetConditions sets the conditions of all further traffic.
func (n *Network) SetConditions(w Conditions) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conditions = w
}

// SetLag adds a fixed delay to all traffic to addr.
func (n *Network) SetLag(addr string, lag time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lag[addr] = lag
}

// randomLocked returns the random stream of a link. Each has its own, so that its faults do not depend on
// the order in which goroutines use other links.
func (n *Network) randomLocked(from, to string) *rand.Rand {
	link := [2]string{from, to}
	if n.random[link] == nil {
		stream := crc32.ChecksumIEEE([]byte(from + " " + to))
		n.random[link] = rand.New(rand.NewPCG(n.seed, uint64(stream))) //nolint:gosec // the simulation must be reproducible
	}
	return n.random[link]
}

// delay returns a random latency for a message on a link.
func (n *Network) delay(from, to string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.delayLocked(from, to)
}

func (n *Network) delayLocked(from, to string) time.Duration {
	if n.conditions.MaxDelay == 0 {
		return n.lag[to]
	}
	return n.lag[to] + time.Duration(n.randomLocked(from, to).Int64N(int64(n.conditions.MaxDelay)))
}

func (n *Network) at(addr string) *endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.endpoints[addr]
}

// ResetStreams breaks the connections of an address.
func (n *Network) ResetStreams(addr string) {
	if e := n.at(addr); e != nil {
		for _, s := range e.takeStreams() {
			s.reset()
			n.mu.Lock()
			n.counts.Reset++
			n.mu.Unlock()
		}
	}
}

// callPlan holds the randomly chosen delays and faults of one call.
type callPlan struct {
	requestDelay, responseDelay, duplicateDelay time.Duration
	requestLost, responseLost, duplicate        bool
	// detached means that the handler keeps running after the caller gives up.
	detached bool
}

func (n *Network) planCall(from, to string) callPlan {
	n.mu.Lock()
	defer n.mu.Unlock()
	random := n.randomLocked(from, to)
	f := callPlan{
		requestDelay: n.delayLocked(from, to), responseDelay: n.delayLocked(to, from), duplicateDelay: time.Duration(random.Int64N(int64(3 * time.Second))),
		requestLost: random.Float64() < n.conditions.Loss, responseLost: random.Float64() < n.conditions.Loss,
		duplicate: random.Float64() < n.conditions.Duplicate, detached: random.IntN(2) == 0,
	}
	if n.onlyUnanswered && !f.responseLost {
		f.duplicate = false
	}
	n.counts.Calls++
	if f.requestLost || f.responseLost {
		n.counts.Lost++
	}
	if f.duplicate {
		n.counts.Duplicated++
	}
	return f
}

const (
	// linkTimeout is how long a call waits for a cut link.
	linkTimeout = 2 * time.Second
	// handlerTimeout limits the handling of a call, even a detached one.
	handlerTimeout = 10 * time.Second
	acceptBacklog  = 128
)

// ErrLost is the cause of a call's failure if its request or response was lost.
var ErrLost = errors.New("a message was lost")

var (
	errLink    = errors.New("the link is cut")
	errRefused = errors.New("connection refused")
)

// endpoint is a node's peer port. It implements peer.Network.
type endpoint struct {
	network  *Network
	addr     string
	name     string // the authenticated node ID, or empty
	closed   chan struct{}
	closing  sync.Once
	accepted chan *stream

	mu        sync.Mutex
	handler   peer.Handler
	clusterID string
	server    string
	streams   []*stream
}

var _ peer.Network = (*endpoint)(nil)

// ListenPeer opens a node's peer port. It panics if the address is in use.
func (n *Network) ListenPeer(addr string) peer.Network { return n.ListenPeerAs(addr, "") }

// ListenPeerAs is like ListenPeer, but the port proves to its peers that it belongs to nodeID, as it would
// with a certificate. Either all ports of a network have a node ID, or none.
func (n *Network) ListenPeerAs(addr, nodeID string) peer.Network {
	e := &endpoint{network: n, addr: addr, name: nodeID, closed: make(chan struct{}), accepted: make(chan *stream, acceptBacklog)}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.endpoints[addr] != nil {
		panic("two endpoints at " + addr)
	}
	n.endpoints[addr] = e
	return e
}

func (e *endpoint) Addr() string { return e.addr }

func (e *endpoint) Serve(h peer.Handler) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.handler = h
}

func (e *endpoint) SetClusterID(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.clusterID = id
}

func (e *endpoint) SetServer(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.server = id
}

func (e *endpoint) takeStreams() []*stream {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := e.streams
	e.streams = nil
	return all
}

func (e *endpoint) addStream(s *stream) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.streams = append(e.streams, s)
}

func (e *endpoint) Close() error {
	e.closing.Do(func() {
		e.network.mu.Lock()
		delete(e.network.endpoints, e.addr)
		e.network.mu.Unlock()
		close(e.closed)
		for _, s := range e.takeStreams() {
			_ = s.Close()
		}
	})
	return nil
}

func (e *endpoint) isClosed() bool {
	select {
	case <-e.closed:
		return true
	default:
		return false
	}
}

// sleep waits for d, unless ctx ends or the endpoint closes.
func (e *endpoint) sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-e.closed:
		return errRefused
	}
}

// awaitLinks waits until none of the links is cut.
func (e *endpoint) awaitLinks(ctx context.Context, links ...[2]string) error {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	return e.network.awaitLinks(ctx, e.closed, links...)
}

// Call implements peer.Network.
func (e *endpoint) Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error) {
	f := e.network.planCall(e.addr, addr)
	if err := errors.Join(e.awaitLinks(ctx, [2]string{e.addr, addr}), e.sleep(ctx, f.requestDelay)); err != nil {
		return nil, &peer.CallError{Addr: addr, Err: err}
	}
	if f.requestLost {
		return nil, &peer.CallError{Addr: addr, Sent: true, Err: errors.Join(ErrLost, e.sleep(ctx, linkTimeout))}
	}
	target := e.network.at(addr)
	if target == nil || e.isClosed() {
		return nil, &peer.CallError{Addr: addr, Err: syscall.ECONNREFUSED}
	}
	if responder := peer.ResponderOf(ctx); responder != nil && e.name != "" {
		if responder.Want != "" && responder.Want != target.name {
			return nil, &peer.CallError{Addr: addr, Err: fmt.Errorf("the node at that address is %q, not the expected %q", target.name, responder.Want)}
		}
		responder.Name = target.name
	}
	if f.duplicate {
		go e.network.deliverDuplicate(e, addr, verb, body, f.duplicateDelay)
	}
	handling, cancel := context.WithTimeout(ctx, handlerTimeout)
	if f.detached {
		cancel()
		handling, cancel = context.WithTimeout(context.WithoutCancel(ctx), handlerTimeout)
	}
	type response struct {
		body []byte
		err  error
	}
	responses := make(chan response, 1)
	go func() {
		defer cancel()
		b, err := target.handle(handling, e, verb, body)
		responses <- response{b, err}
	}()
	noResponse := func(err error) error { return &peer.CallError{Addr: addr, Sent: true, Err: err} }
	select {
	case a := <-responses:
		var refused *peer.Error
		switch {
		case f.responseLost:
			return nil, noResponse(errors.Join(ErrLost, e.sleep(ctx, linkTimeout)))
		case target.isClosed():
			return nil, noResponse(errRefused)
		case a.err != nil && !errors.As(a.err, &refused):
			a.err = &peer.Error{Code: peer.CodeInternal, Message: a.err.Error()}
		}
		if err := errors.Join(e.awaitLinks(ctx, [2]string{addr, e.addr}), e.sleep(ctx, f.responseDelay)); err != nil {
			return nil, noResponse(err)
		}
		return a.body, a.err
	case <-ctx.Done():
		return nil, noResponse(ctx.Err())
	case <-e.closed:
		return nil, noResponse(errRefused)
	case <-target.closed:
		return nil, noResponse(errRefused)
	}
}

// deliverDuplicate delivers a request again after a delay, to the endpoint that then has the address.
func (n *Network) deliverDuplicate(from *endpoint, addr string, verb peer.Verb, body []byte, after time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), handlerTimeout)
	defer cancel()
	t := time.NewTimer(after)
	defer t.Stop()
	<-t.C
	if target := n.at(addr); target != nil && n.linked(from.addr, addr) {
		_, _ = target.handle(ctx, from, verb, body) // the response is discarded
	}
}

// handle serves a call from a peer. The call is canceled if the endpoint closes.
func (e *endpoint) handle(ctx context.Context, from *endpoint, verb peer.Verb, body []byte) ([]byte, error) {
	from.mu.Lock()
	theirs := from.clusterID
	from.mu.Unlock()
	e.mu.Lock()
	h, ours := e.handler, e.clusterID
	e.mu.Unlock()
	switch {
	case h == nil, ours == "" && !verb.BeforeMembership():
		return nil, &peer.Error{Code: peer.CodeNotReady, Message: "not ready"}
	case ours != "" && theirs != "" && ours != theirs && !verb.AcrossClusters():
		return nil, &peer.Error{Code: peer.CodeOtherCluster, Message: "another cluster"}
	}
	ctx = withoutValues{ctx}
	if from.name != "" {
		ctx = peer.WithName(ctx, from.name)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-e.closed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return h.HandlePeer(ctx, verb, slices.Clone(body))
}

// withoutValues hides the values of a caller's context from the handler, because no real network carries them.
type withoutValues struct{ context.Context }

func (withoutValues) Value(any) any { return nil }
