package main

import (
	"context"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/load"
	"github.com/treenode/treenode/scripts/stage"
)

// sampleInterval is how often each node's status is polled.
const sampleInterval = 100 * time.Millisecond

// statusSample is one node's status at one time.
type statusSample struct {
	At      int64  `json:"at"`
	Node    int    `json:"node"`
	State   string `json:"state"` // empty if it did not respond
	Term    uint64 `json:"term"`
	Applied uint64 `json:"applied"`
}

// sampler polls the status of each node independently.
type sampler struct {
	fleet stage.Fleet
	rec   *load.Recorder

	mu      sync.Mutex
	samples []statusSample
}

func newSampler(f stage.Fleet, rec *load.Recorder) *sampler { return &sampler{fleet: f, rec: rec} }

// run polls until the context ends.
func (w *sampler) run(ctx context.Context) {
	var wait sync.WaitGroup
	for i := range w.fleet.Len() {
		wait.Go(func() { w.node(ctx, i) })
	}
	wait.Wait()
}

func (w *sampler) node(ctx context.Context, i int) {
	c, err := client.New([]string{w.fleet.Endpoint(i)})
	if err != nil {
		return // unreachable: the run already used this address
	}
	defer c.Close()
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		l := statusSample{At: w.rec.Now(), Node: i}
		if w.fleet.Running(i) {
			reqCtx, cancel := context.WithTimeout(ctx, 2*sampleInterval)
			if status, err := c.Cluster(client.WithEndpoint(reqCtx, w.fleet.Endpoint(i))); err == nil {
				l.State = status.State
				l.Term = status.Term
				l.Applied = status.Applied
			}
			cancel()
		}
		w.mu.Lock()
		w.samples = append(w.samples, l)
		w.mu.Unlock()
	}
}

func (w *sampler) all() []statusSample {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]statusSample(nil), w.samples...)
}
