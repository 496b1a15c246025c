package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

const (
	largeTree    = 10
	largeMarked  = 100 // the root of every 100th tree has the trait and the aggregate
	largeBatch   = 500 // providers or consumers per request
	largeClients = 16
	markTrait    = "COMPUTE_TRUSTED_CERTS"
	// largeStartTimeout limits a node's start with the full data set.
	largeStartTimeout = 5 * time.Minute
)

// forest is the set of provider trees that a measurement creates.
type forest struct {
	c         *client.Client
	aggregate string
	providers []string // UUIDs
}

// grow adds trees of ten until there are n providers.
func (f *forest) grow(ctx context.Context, n int) error {
	for len(f.providers) < n {
		var all []wire.PopulateProvider
		root := ""
		for i := len(f.providers); i < min(n, len(f.providers)+largeBatch); i++ {
			p := wire.PopulateProvider{
				UUID: uuid.NewString(), Name: fmt.Sprintf("compute-%06d.example.org", i/largeTree),
				Inventories: map[string]wire.Inventory{"VGPU": {Total: 1 << 30}}, Traits: []string{"HW_CPU_X86_SGX", "HW_GPU_API_VULKAN"},
			}
			if i%largeTree == 0 {
				root = p.UUID
				p.Inventories = map[string]wire.Inventory{"VCPU": {Total: 1 << 30}, "MEMORY_MB": {Total: 1 << 30}, "DISK_GB": {Total: 1 << 30}}
				p.Traits = []string{"HW_CPU_X86_AVX", "HW_CPU_X86_AVX2", "COMPUTE_NODE", "HW_ARCH_X86_64"}
				if i/largeTree%largeMarked == 0 {
					p.Traits, p.Aggregates = append(p.Traits, markTrait), []string{f.aggregate}
				}
			} else {
				p.Name, p.Parent = fmt.Sprintf("%s_device_%d", p.Name, i%largeTree), root
			}
			all = append(all, p)
		}
		if _, err := f.c.Populate(ctx, all...); err != nil {
			return err
		}
		for _, p := range all {
			f.providers = append(f.providers, p.UUID)
		}
	}
	return nil
}

// newClaim returns a claim of one unit of provider i for a new consumer.
func (f *forest) newClaim(i int) wire.ConsumerClaim {
	i %= len(f.providers)
	class := "VGPU"
	if i%largeTree == 0 {
		class = "VCPU"
	}
	return wire.ConsumerClaim{
		UUID: uuid.NewString(), Project: fmt.Sprintf("%032x", i%1000), User: fmt.Sprintf("%032x", i%5000), Type: "INSTANCE",
		Allocations: []wire.Allocation{{Provider: f.providers[i], Resources: map[string]int64{class: 1}}},
	}
}

func (f *forest) addConsumers(ctx context.Context, n int) error {
	for first := 0; first < n; first += largeBatch {
		var all []wire.ConsumerClaim
		for i := first; i < min(n, first+largeBatch); i++ {
			all = append(all, f.newClaim(i))
		}
		if _, err := f.c.Claim(ctx, all...); err != nil {
			return err
		}
	}
	return nil
}

func (f *forest) claim(ctx context.Context, i int64) error {
	_, err := f.c.Claim(ctx, f.newClaim(int(i)*7919))
	return err
}

// measureLarge measures the figures for one million providers in docs/reference/figures.md.
func measureLarge(ctx context.Context, w workload) (failed error) {
	w.providers = cmp.Or(w.providers, 100_000)
	cluster, err := w.start(ctx)
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
	f := &forest{c: cluster.Client, aggregate: uuid.NewString()}
	printHeader("measurement", "result")
	for _, n := range []int{1000, w.providers} {
		began := time.Now()
		if err := errors.Join(f.grow(ctx, n), f.addConsumers(ctx, 2*n)); err != nil {
			return err
		}
		size := message.NewPrinter(language.English).Sprintf("%d providers", n)
		if n == w.providers {
			printRow(size+": time to create", time.Since(began).Round(time.Second))
		}
		printMemory(cluster, size)
		for _, clients := range []int{1, largeClients} {
			latencies, elapsed, err := runLoad(ctx, clients, w.duration, func(i int64) error { return f.claim(ctx, i) })
			if err != nil {
				return err
			}
			what := fmt.Sprintf("%s: small claims, %d client", size, clients)
			if clients > 1 {
				what += "s"
			}
			printRow(what, fmt.Sprintf("%.0f/s, p50 %v, p99 %v", float64(len(latencies))/elapsed.Seconds(), percentile(latencies, 0.5), percentile(latencies, 0.99)))
		}
		if err := f.search(ctx, cluster, size, min(n/largeTree/largeMarked, 100)); err != nil {
			return err
		}
	}
	if err := f.claimDuringSnapshots(ctx, cluster); err != nil {
		return err
	}
	printMemory(cluster, "after snapshots")
	if err := f.join(ctx, cluster); err != nil {
		return fmt.Errorf("a node that joins: %w", err)
	}
	return restart(ctx, cluster)
}

// printMemory prints the largest resident size of any node.
func printMemory(cluster *stage.Cluster, when string) {
	var maxMiB int64
	for _, n := range cluster.Members() {
		maxMiB = max(maxMiB, residentKB(cluster.PID(n))>>10)
	}
	printRow(when+": memory", fmt.Sprintf("%d MiB", maxMiB))
}

// search measures a query that matches few trees.
func (f *forest) search(ctx context.Context, cluster *stage.Cluster, size string, want int) error {
	url := fmt.Sprintf("%s/allocation_candidates?resources1=VCPU:1&required1=%s&member_of1=%s&limit=100",
		cluster.Endpoint(0), markTrait, f.aggregate)
	var times []time.Duration
	for range 200 {
		began := time.Now()
		body, _, err := send(ctx, http.MethodGet, url, "")
		if err != nil {
			return err
		}
		times = append(times, time.Since(began))
		if n := strings.Count(body, `"mappings"`); n != want {
			return fmt.Errorf("%d candidates, want %d: %.300s", n, want, body)
		}
	}
	slices.Sort(times)
	printRow(fmt.Sprintf("%s: search, %d found", size, want), fmt.Sprintf("p50 %v, p99 %v", percentile(times, 0.5), percentile(times, 0.99)))
	return nil
}

// send sends a request to either API. Any status but a success is also an error.
func send(ctx context.Context, method, url, body string) (response string, status int, err error) {
	return sendAs(ctx, "admin", "admin", method, url, body)
}

// sendAs is send for any user and role. The node must not authenticate its callers.
func sendAs(ctx context.Context, user, role, method, url, body string) (response string, status int, err error) {
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", 0, err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("OpenStack-API-Version", "placement 1.39")
	r.Header.Set("X-Auth-Token", user)
	r.Header.Set("X-Roles", role)
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", 0, err
	}
	defer func() { err = errors.Join(err, a.Body.Close()) }()
	b, err := io.ReadAll(io.LimitReader(a.Body, 64<<20))
	if err == nil && a.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %.300s", a.Status, b)
	}
	return string(b), a.StatusCode, err
}

// claimDuringSnapshots claims until it has seen snapshots start and finish, and compares latencies with
// and without a snapshot in progress.
func (f *forest) claimDuringSnapshots(ctx context.Context, cluster *stage.Cluster) error {
	var began [2]time.Time // index 1 is for the time during a snapshot, 0 for the rest
	var spent [2]time.Duration
	var requests [2][]request
	var mu sync.Mutex
	writing := 0
	monitor, err := monitorStalls()
	if err != nil {
		fmt.Printf("whether the machine itself stands still can't be told: %v\n", err)
	}
	began[0] = time.Now()
	loadCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	var failure error
	for client := range largeClients {
		wg.Go(func() {
			for i := client; loadCtx.Err() == nil; i += largeClients {
				mu.Lock()
				before := writing
				mu.Unlock()
				start := time.Now()
				err := f.claim(loadCtx, int64(i))
				elapsed := time.Since(start)
				mu.Lock()
				switch {
				case loadCtx.Err() != nil:
				case err != nil:
					failure = err
					cancel()
				case before == writing: // skip requests that span a transition
					requests[writing] = append(requests[writing], request{start, elapsed})
				}
				mu.Unlock()
			}
		})
	}
	for changes, end := 0, time.Now().Add(5*time.Minute); changes < 4 && time.Now().Before(end) && loadCtx.Err() == nil; {
		time.Sleep(20 * time.Millisecond)
		var found []string
		for _, n := range cluster.Members() {
			tempDirs, err := filepath.Glob(filepath.Join(cluster.DataDir(n), "snapshots", "*.tmp"))
			if err != nil {
				return err
			}
			found = append(found, tempDirs...)
		}
		mu.Lock()
		if current := min(len(found), 1); current != writing {
			spent[writing] += time.Since(began[writing])
			writing, changes = current, changes+1
			began[current] = time.Now()
		}
		mu.Unlock()
	}
	cancel()
	wg.Wait()
	spent[writing] += time.Since(began[writing])
	stalls, slow := monitor.end()
	if failure != nil {
		return failure
	}
	for i, what := range []string{"between snapshots", "during snapshots"} {
		if spent[i] < time.Second {
			continue // too short to measure
		}
		latencies, withoutCPUStalls := withoutStalls(requests[i], nil), withoutStalls(requests[i], stalls)
		undisturbed := withoutStalls(requests[i], slices.Concat(stalls, slow))
		printRow(fmt.Sprintf("%s: small claims, %d clients", what, largeClients),
			fmt.Sprintf("%.0f/s, p50 %v, p99 %v", float64(len(latencies))/spent[i].Seconds(), percentile(latencies, 0.5), percentile(latencies, 0.99)))
		printRow(what+": slowest claim", percentile(latencies, 1))
		fmt.Printf("%s, for %v: slowest claim without CPU stalls %v, without CPU or disk stalls %v\n",
			what, spent[i].Round(time.Second), percentile(withoutCPUStalls, 1), percentile(undisturbed, 1))
	}
	fmt.Printf("a processor of this machine stood still %d times; its disk took over %v to flush a few bytes of another file %d times\n",
		len(stalls), minDiskStall, len(slow))
	return nil
}

// join starts the spare node under load, waits until it is ready, and removes it.
func (f *forest) join(ctx context.Context, cluster *stage.Cluster) error {
	spare := cluster.Len() - 1
	loadCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	if err := cluster.Start(spare); err != nil {
		return err
	}
	var claims, failed atomic.Int64
	var wg sync.WaitGroup
	for client := range largeClients {
		wg.Go(func() {
			for i := client; loadCtx.Err() == nil; i += largeClients {
				if err := f.claim(loadCtx, int64(i)); err == nil {
					claims.Add(1)
				} else if loadCtx.Err() == nil {
					failed.Add(1)
				}
			}
		})
	}
	err := cluster.Ready(ctx, largeStartTimeout, spare)
	elapsed := time.Since(began)
	cancel()
	wg.Wait()
	if err != nil {
		return err
	}
	printRow(fmt.Sprintf("a new node is ready, under load (%d claims, %d failed)", claims.Load()+failed.Load(), failed.Load()), elapsed.Round(10*time.Millisecond))
	// Stop it first, because a removed node exits with an error.
	return errors.Join(cluster.Stop(ctx, spare), f.c.RemoveMember(ctx, cluster.Name(spare)))
}

func restart(ctx context.Context, cluster *stage.Cluster) error {
	// Restart one node, as an upgrade does, and then all, so that none can get help from a peer.
	all := cluster.Members()
	for _, nodes := range [][]int{all[:1], all} {
		for _, n := range nodes {
			if err := cluster.Stop(ctx, n); err != nil {
				return err
			}
		}
		began := time.Now()
		for _, n := range nodes {
			if err := cluster.Start(n); err != nil {
				return err
			}
		}
		if err := cluster.Ready(ctx, largeStartTimeout, nodes...); err != nil {
			return err
		}
		printRow(fmt.Sprintf("restart of %d of %d nodes, until ready", len(nodes), len(all)), time.Since(began).Round(10*time.Millisecond))
	}
	printMemory(cluster, "after a restart")
	return nil
}
