package waiter

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

const (
	boxUUID = "00000000-0000-4000-8000-000000000001"
	badGPU  = "00000000-0000-4000-8000-000000000002"
	goodGPU = "00000000-0000-4000-8000-000000000003"
)

// willingFleet takes every offer.
type willingFleet struct{ leftOut []string }

func (f willingFleet) Avoided() ([]string, error) { return f.leftOut, nil }
func (willingFleet) Prune(context.Context) bool   { return false }

func (willingFleet) Offer(context.Context, lifecycle.OfferedJob, client.ClaimDetails) error {
	return nil
}

// clusterWithBadGPU returns a client of a machine with two GPUs. While failing is set, all jobs are told to avoid the
// given provider.
func clusterWithBadGPU(t *testing.T, failing *atomic.Bool, avoided wire.JobAvoidance) *client.Client {
	store := clienttest.InMemory()
	t.Cleanup(store.Close)
	c, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
	must := func(_ wire.Result, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(wire.Result{}, err)
	t.Cleanup(func() { c.Close() })
	must(c.CreateProvider(t.Context(), wire.CreateProvider{UUID: boxUUID, Name: "box"}))
	for _, id := range []string{badGPU, goodGPU} {
		must(c.CreateProvider(t.Context(), wire.CreateProvider{UUID: id, Name: "gpu-" + id, Parent: boxUUID}))
		must(c.SetInventories(t.Context(), id, map[string]wire.Inventory{gpu.Class: {Total: 1}}))
	}
	store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/jobs/search" || !failing.Load() {
			store.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(wire.JobList{Avoided: []wire.JobAvoidance{avoided}}) // in memory
	})
	return c
}

func TestJobsAvoidFailingGPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		c, shared := clusterWithBadGPU(t, &failing, wire.JobAvoidance{Provider: badGPU, ProviderName: "bad"}), new(avoidances)
		newFleet := func(gpus int64, leftOut ...string) lifecycle.Fleet {
			o := &Order{Recorded: true, Wait: -1, Request: wire.FindClaim{Name: "lr", Question: wire.Question{GPUs: &wire.GPUs{Count: gpus}}}}
			f := shared.avoiding(t.Context(), willingFleet{leftOut}, c, o)
			_, _ = f.Avoided() // as before a job's first request
			return f
		}
		wantOffer := func(who string, f lifecycle.Fleet, provider string, wantDeclined bool) {
			t.Helper()
			err := f.Offer(t.Context(), lifecycle.OfferedJob{}, client.ClaimDetails{Hold: wire.Hold{Allocations: []wire.ChosenAllocation{{Provider: provider}}}})
			if _, declined := errors.AsType[*lifecycle.Declined](err); declined != wantDeclined {
				t.Errorf("%s: got %v for the offer of %s, want it declined: %v", who, err, provider, wantDeclined)
			}
		}
		wantAvoided := func(who string, f lifecycle.Fleet, want ...string) {
			t.Helper()
			if got, err := f.Avoided(); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: got %q and error %v, want to avoid %q", who, got, err, want)
			}
		}
		first, second := newFleet(1), newFleet(1)
		wantOffer("before the failures", first, badGPU, false)
		failing.Store(true)
		wantOffer("the first job", first, badGPU, true)
		wantOffer("the first job", first, goodGPU, false)
		wantAvoided("a job in the queue", second, badGPU)
		wantOffer("a job that needs both GPUs", newFleet(2), badGPU, false)
		wantOffer("a job that leaves out the other GPU", newFleet(1, goodGPU), badGPU, false)

		failing.Store(false)
		time.Sleep(avoidanceInterval)
		wantAvoided("while the waiter asks again", second, badGPU)
		synctest.Wait()
		wantAvoided("afterwards", second)
	})
}

func TestJobsAvoidEachGPUOfFailingMachineWhileTheOthersAreBusy(t *testing.T) {
	const otherUUID = "00000000-0000-4000-8000-000000000004"
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		failing.Store(true)
		ctx, c := t.Context(), clusterWithBadGPU(t, &failing, wire.JobAvoidance{Provider: boxUUID, ProviderName: "box"})
		other := wire.PopulateProvider{UUID: otherUUID, Name: "other", Inventories: map[string]wire.Inventory{gpu.Class: {Total: 1}}}
		_, addErr := c.Txn(ctx, wire.Txn{Ops: []wire.Op{{Populate: &wire.Populate{Providers: []wire.PopulateProvider{other}}}}})
		gpus := &wire.GPUs{Count: 1}
		_, claimErr := c.ClaimFound(ctx, wire.FindClaim{Question: wire.Question{GPUs: gpus, Avoid: []string{boxUUID}}})
		if err := errors.Join(addErr, claimErr); err != nil {
			t.Fatal(err)
		}
		o := &Order{Recorded: true, Wait: -1, Request: wire.FindClaim{Name: "lr", Question: wire.Question{GPUs: gpus}}}
		f := new(avoidances).avoiding(ctx, willingFleet{}, c, o)
		machines := map[string]string{badGPU: "box", goodGPU: "box", otherUUID: "other"}
		for provider, machine := range machines {
			claim := client.ClaimDetails{Machines: machines, Hold: wire.Hold{Allocations: []wire.ChosenAllocation{{Provider: provider}}}}
			err := f.Offer(ctx, lifecycle.OfferedJob{}, claim)
			if _, declined := errors.AsType[*lifecycle.Declined](err); declined != (machine == "box") {
				t.Errorf("got %v for the offer of %s on %s, want only those on box declined", err, provider, machine)
			}
		}
	})
}

func TestOnlyANamedJobThatCanWaitAvoidsProviders(t *testing.T) {
	for name, change := range map[string]func(*Order){
		"no name":   func(o *Order) { o.Request.Name = "" },
		"no record": func(o *Order) { o.Recorded = false },
		"--wait 0":  func(o *Order) { o.Wait = 0 },
	} {
		o := sampleOrder()
		change(o)
		if _, avoids := new(avoidances).avoiding(t.Context(), willingFleet{}, nil, o).(*avoidingFleet); avoids {
			t.Errorf("%s: got a fleet that avoids providers, want the plain fleet", name)
		}
	}
}

// The cluster rejects every request that names a provider which has been removed.
func TestPruneForgetsAvoidedProvidersOnce(t *testing.T) {
	shared := new(avoidances)
	f := &avoidingFleet{Fleet: willingFleet{[]string{boxUUID}}, shared: shared, ctx: t.Context()}
	shared.put(f.key([]string{boxUUID}), []wire.JobAvoidance{{Provider: badGPU}, {Provider: goodGPU}})
	for _, want := range [][]string{{boxUUID, badGPU, goodGPU}, {boxUUID}} {
		got, _ := f.Avoided()
		if pruned := f.Prune(t.Context()); !slices.Equal(got, want) || pruned != (len(want) > 1) {
			t.Errorf("got %q to avoid, and then pruned: %t; want %q and %t", got, pruned, want, len(want) > 1)
		}
	}
}
