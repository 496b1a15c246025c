package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/lock"
	"github.com/treenode/treenode/scripts/stage"
)

// The sizes of a round.
const (
	siteHosts   = 400
	gpusPerHost = 8
	// metadataBytes is the length of each GPU's description. Each is different, because an entry stores equal strings once.
	metadataBytes = 360
	// populatesPerRound is how often the unchanged inventory of the site is sent. Each takes about 1.7 MB of log.
	populatesPerRound = 12
	rentedHosts       = 20
	bulkConsumers     = 8000
	lockKeys          = 16
)

// reconciler is a program that keeps the store in step with an inventory. A round leaves as much data as it found.
type reconciler struct {
	client    *client.Client
	program   string
	endpoints string
	site      []client.PopulateProvider
	claims    int // for addresses, in each round
}

func newReconciler(cluster *stage.Cluster, program string, claims int) *reconciler {
	site := []client.PopulateProvider{{Name: "site"}}
	for i := range siteHosts {
		site = append(site, client.PopulateProvider{
			Name: siteHost(i), Parent: "site", Traits: []string{"COMPUTE_NODE"},
			Inventories: map[string]client.Inventory{"VCPU": {Total: 128}, "MEMORY_MB": {Total: 1 << 20}},
		})
		for gpu := range gpusPerHost {
			id := uuid.NewString()
			site = append(site, client.PopulateProvider{
				Name: fmt.Sprintf("%s-gpu-%d", siteHost(i), gpu), Parent: siteHost(i),
				Inventories: map[string]client.Inventory{"PGPU": {Total: 1}},
				Resources:   map[string][]client.Device{"PGPU": {{Identifier: id, Metadata: strings.Repeat(id, metadataBytes/len(id))}}},
			})
		}
	}
	return &reconciler{cluster.Client, program, strings.Join(cluster.Endpoints(), ","), site, claims}
}

func siteHost(i int) string { return fmt.Sprintf("host-%04d", i%siteHosts) }

// round plays round number n. The names that it creates occur in no other round.
func (r *reconciler) round(ctx context.Context, n int) error {
	for _, step := range []struct {
		name string
		play func(context.Context, int) error
	}{
		{"populate", r.populate}, {"apply", r.replaceRentedHosts}, {"bulk claims", r.claimAndRelease},
		{"locks", r.lockEachKey}, {"traits and classes", r.createAndRemoveNames}, {"addresses", r.useSubnets},
	} {
		if err := step.play(ctx, n); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}

func (r *reconciler) populate(ctx context.Context, _ int) error {
	for range populatesPerRound {
		if _, err := r.client.Populate(ctx, r.site...); err != nil {
			return err
		}
	}
	return nil
}

// replaceRentedHosts applies a file whose hosts replace those of the previous round.
func (r *reconciler) replaceRentedHosts(ctx context.Context, n int) error {
	var file strings.Builder
	file.WriteString("providers:\n- name: rented\n  children:\n")
	for i := range rentedHosts {
		fmt.Fprintf(&file, "  - {name: rented-%d-%d, traits: [COMPUTE_NODE], inventories: {VCPU: %d}}\n", n, i, 1+n)
	}
	apply := exec.CommandContext(ctx, r.program, "apply", "-f", "-", "--prune", "--yes", //nolint:gosec // the program under test
		"--endpoint", r.endpoints, "--timeout", stage.WaitTimeout.String())
	apply.Stdin = strings.NewReader(file.String())
	if out, err := apply.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (r *reconciler) claimAndRelease(ctx context.Context, n int) error {
	claims := make([]client.ConsumerClaim, bulkConsumers)
	consumers := make([]string, bulkConsumers)
	for i := range claims {
		consumers[i] = uuid.NewString()
		claims[i] = client.ConsumerClaim{
			UUID: consumers[i], Project: fmt.Sprint("project-", n), User: fmt.Sprint("user-", n, "-", i%100),
			Allocations: []client.Allocation{{Provider: siteHost(i), Resources: map[string]int64{"VCPU": 1, "MEMORY_MB": 512}}},
		}
	}
	if _, err := r.client.Claim(ctx, claims...); err != nil {
		return err
	}
	_, err := r.client.Release(ctx, consumers...)
	return err
}

// lockEachKey creates, takes and removes a lock for each of several keys, concurrently.
func (r *reconciler) lockEachKey(ctx context.Context, n int) error {
	failed := make([]error, lockKeys)
	var wait sync.WaitGroup
	for i := range lockKeys {
		wait.Go(func() { failed[i] = r.useLock(ctx, fmt.Sprint("key-", n, "-", i)) })
	}
	wait.Wait()
	return errors.Join(failed...)
}

func (r *reconciler) useLock(ctx context.Context, name string) error {
	if err := lock.Create(ctx, r.client, name); err != nil {
		return err
	}
	if err := lock.Do(ctx, r.client, name, lock.Options{}, func(context.Context, lock.Term) error { return nil }); err != nil {
		return err
	}
	// If Do's release has timed out, the lock stays taken until its lease ends.
	return stage.Until(ctx, stage.WaitTimeout, func() error {
		_, err := r.client.RemoveProvider(ctx, "lock_"+name)
		return err
	})
}

func (r *reconciler) createAndRemoveNames(ctx context.Context, n int) error {
	for _, change := range []func(context.Context, string) (client.Result, error){
		r.client.CreateTrait, r.client.RemoveTrait, r.client.CreateResourceClass, r.client.RemoveResourceClass,
	} {
		if _, err := change(ctx, fmt.Sprint("CUSTOM_ROUND_", n)); err != nil {
			return err
		}
	}
	return nil
}
