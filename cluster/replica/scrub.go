package replica

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster/event"
)

// scrub periodically reads node.json, the whole log and the snapshots, so that
// corruption is found while the other copies are still good.
func (r *Replica) scrub() {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-r.stopped
		cancel()
	}()
	for ctx.Err() == nil {
		start := time.Now()
		err := r.owner.Check()
		if err == nil {
			err = r.store.Scrub(ctx, func(uint64) error { return nil })
		}
		if err == nil {
			err = r.snapshots.Scrub(ctx)
		}
		if ctx.Err() == nil {
			r.observe(event.Event{Kind: event.Scrub, Took: time.Since(start), Err: err})
		}
		if err != nil && ctx.Err() == nil {
			r.Stop(err)
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(r.config.Timing.Scrub):
		}
	}
}
