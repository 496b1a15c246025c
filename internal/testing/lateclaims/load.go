package lateclaims

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
)

const (
	pool          = "late-pool"
	claimants     = 6
	callTimeout   = 2 * time.Second
	maxPause      = 400 * time.Millisecond
	sweepInterval = 300 * time.Millisecond
)

// Load is a set of clients and the outcomes of their calls.
type Load struct {
	client  *client.Client
	network *network
	seed    uint64

	mu sync.Mutex
	// outcomes has the error of each call that has ended, or nil, by consumer.
	outcomes map[string]error
	report   Report
}

// Report describes a finished run.
type Report struct {
	Granted, Rejected, Unknown int
	// Late counts the attempts that were held back and then reached a node.
	Late int64
	// Violations describes each consumer that exists although its call was rejected or not applied.
	Violations []string
}

// New creates the pool in a healthy cluster. The caller must call Run.
func New(ctx context.Context, endpoints []string, transport http.RoundTripper, seed uint64) (*Load, error) {
	n := &network{next: transport, random: rand.New(rand.NewPCG(seed, 0))} //nolint:gosec // repeatable, not secret
	c, err := client.New(endpoints, client.WithHTTPClient(&http.Client{Transport: n}))
	if err != nil {
		return nil, err
	}
	if _, err := c.Populate(ctx, client.PopulateProvider{Name: pool, Inventories: map[string]client.Inventory{"VCPU": {Total: 2}}}); err != nil {
		c.Close()
		return nil, err
	}
	return &Load{client: c, network: n, seed: seed, outcomes: map[string]error{}}, nil
}

// Run makes claims until ctx ends, and then waits for the last attempts. By then the cluster must be healthy again. An
// error means that the run proves nothing.
func (l *Load) Run(ctx context.Context) (Report, error) {
	defer l.client.Close()
	var claiming sync.WaitGroup
	for i := range uint64(claimants) {
		claiming.Go(func() {
			random := rand.New(rand.NewPCG(l.seed, 1+i)) //nolint:gosec // repeatable, not secret
			for ctx.Err() == nil {
				l.call(random)
				time.Sleep(time.Duration(random.Int64N(int64(maxPause))))
			}
		})
	}
	for ctx.Err() == nil {
		_ = l.sweep(ctx) // it fails during an outage, and the next one finds the same consumers
		time.Sleep(sweepInterval)
	}
	claiming.Wait()
	l.network.inFlight.Wait()
	err := l.sweep(context.WithoutCancel(ctx))
	l.report.Late = l.network.delivered.Load()
	if r := l.report; err == nil && (r.Granted == 0 || r.Rejected == 0 || r.Late == 0) {
		err = fmt.Errorf("too little happened: %+v", r)
	}
	return l.report, err
}

// call makes one claim of a random kind, and records its outcome. It repeats an unknown call once.
func (l *Load) call(random *rand.Rand) {
	consumer := uuid.NewString()
	oneCPU := map[string]int64{"VCPU": 1}
	find := client.FindClaim{Question: client.Question{Below: pool, Groups: []client.Group{{Resources: oneCPU}}}, Consumers: []string{consumer}}
	if random.IntN(4) == 0 {
		find.Name = "contended"
	}
	kind := random.IntN(4)
	claim := func(requestID string) (err error) {
		ctx, cancel := context.WithTimeout(client.WithRequestID(context.Background(), requestID), callTimeout)
		defer cancel()
		switch kind {
		case 0:
			_, err = l.client.Claim(ctx, client.ConsumerClaim{UUID: consumer, Allocations: []client.Allocation{{Provider: pool, Resources: oneCPU}}})
		case 1:
			_, err = l.client.ClaimInTurn(ctx, find, callTimeout/2, nil)
		default:
			_, err = l.client.ClaimFound(ctx, find)
		}
		return err
	}
	err := claim("")
	if e, ok := errors.AsType[*client.Error](err); ok && e.IsUnknown() && kind != 1 {
		if again := claim(e.RequestID); again == nil || errors.Is(again, client.ErrNothingFits) || errors.Is(again, client.ErrExists) {
			err = again
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.outcomes[consumer] = err
	switch {
	case err == nil:
		l.report.Granted++
	case client.IsRejected(err):
		l.report.Rejected++
	case client.IsUnknown(err):
		l.report.Unknown++
	}
}

// sweep checks and releases the consumers whose calls have ended.
func (l *Load) sweep(ctx context.Context) error {
	for consumer, err := range l.client.Allocations(ctx, pool) {
		if err != nil {
			return err
		}
		l.mu.Lock()
		outcome, ended := l.outcomes[consumer.UUID]
		if client.IsRejected(outcome) || client.IsNotApplied(outcome) {
			l.report.Violations = append(l.report.Violations, fmt.Sprintf("consumer %s exists, although its call has failed with: %v", consumer.UUID, outcome))
		}
		l.mu.Unlock()
		if !ended {
			continue
		}
		if _, err := l.client.Release(ctx, consumer.UUID); err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
	}
	return nil
}
