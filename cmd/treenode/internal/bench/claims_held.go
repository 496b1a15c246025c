package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/transport/wire"
)

const (
	// holdCount is the number of leased claims, and holdLease is their lease duration.
	holdCount = 10_000
	holdLease = 30 * time.Second
	// heldClients is the number of clients that claim during the renewals.
	heldClients = 64
	// maxRenewers caps the connections that all holders share. One each for 10,000 holders would only
	// measure this machine's sockets.
	maxRenewers = 200
)

// claimsHeld runs the claims workload while the leases of other claims are being renewed.
var claimsHeld = workload{
	name: "claims-held", optIn: true, setup: addFlatHosts,
	description: fmt.Sprintf("the claims workload, first alone, then while %d leases of %v are renewed by 100 and by %d processes", holdCount, holdLease, holdCount),
	rows: func(w *fixture, _ Options) []row {
		r := &renewers{w: w}
		var all []row
		for _, processes := range []int{0, 100, holdCount} {
			one := row{name: fmt.Sprintf("claims-held-%d@%d", processes, heldClients), clients: heldClients, unit: "claims", do: func(c *caller) (int, error) {
				return 1, w.claim(c, w.providers[c.random.IntN(len(w.providers))])
			}}
			if processes > 0 {
				one.prepare = func(ctx context.Context) error { return r.start(ctx, processes) }
				one.after = r.finish
			}
			all = append(all, one)
		}
		return all
	},
}

// renewers simulates many processes that renew their leases.
type renewers struct {
	w         *fixture
	consumers []string
	stop      context.CancelFunc
	running   sync.WaitGroup
	mu        sync.Mutex
	failed    error
}

// start creates the leased claims if needed, and renews them three times per lease period.
func (r *renewers) start(ctx context.Context, processes int) error {
	if r.consumers == nil {
		if err := r.claim(ctx); err != nil {
			return err
		}
	}
	ctx, r.stop = context.WithCancel(ctx)
	workers := min(processes, maxRenewers)
	var bodies [][]byte
	for batch := range slices.Chunk(r.consumers, holdCount/processes) {
		body, err := json.Marshal(wire.RenewRequest{Consumers: batch})
		if err != nil {
			return err
		}
		bodies = append(bodies, body)
	}
	interval := holdLease / 3 * time.Duration(workers) / time.Duration(processes)
	for worker := range workers {
		r.running.Go(func() {
			c := r.w.target.connect(ctx, worker, builderTimeout)
			defer c.close()
			next := time.NewTicker(interval)
			defer next.Stop()
			for i := worker; ; i = (i + workers) % len(bodies) {
				if err := renew(c, bodies[i]); err != nil && ctx.Err() == nil {
					r.mu.Lock()
					r.failed = err
					r.mu.Unlock()
				}
				select {
				case <-next.C:
				case <-ctx.Done():
					return
				}
			}
		})
	}
	return nil
}

// claim creates the leased claims on any hosts.
func (r *renewers) claim(ctx context.Context) error {
	c := r.w.target.connect(ctx, 0, builderTimeout)
	defer c.close()
	for len(r.consumers) < holdCount {
		batch := make([]string, wire.FindClaimMax)
		for i := range batch {
			batch[i] = uuid.NewString()
		}
		body, err := json.Marshal(wire.ClaimRequest{Find: &wire.FindClaim{
			Question:  wire.Question{Groups: []wire.Group{{Resources: map[string]int64{r.w.class("VCPU"): 1}}}},
			Consumers: batch, LeaseSeconds: int64(holdLease / time.Second), Project: "bench-project", User: "bench-user",
		}})
		if err != nil {
			return err
		}
		if _, err := c.expect(http.StatusOK, request{http.MethodPost, "/v1/claims", body}); err != nil {
			return err
		}
		r.consumers = append(r.consumers, batch...)
	}
	return nil
}

func renew(c *connection, body []byte) error {
	a, err := c.expect(http.StatusOK, request{http.MethodPost, "/v1/holds/renew", body})
	if err != nil {
		return err
	}
	var resp wire.RenewedHolds
	if err := json.Unmarshal(a.body, &resp); err != nil {
		return err
	}
	if len(resp.Gone) > 0 {
		return fmt.Errorf("%d claims are gone although they were renewed", len(resp.Gone))
	}
	return nil
}

// finish stops the renewals and returns the last renewal error.
func (r *renewers) finish() error {
	r.stop()
	r.running.Wait()
	if r.failed != nil {
		return errors.Join(errors.New("a renewal failed"), r.failed)
	}
	return nil
}
