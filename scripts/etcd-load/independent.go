package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
)

const (
	// hostCount is how many providers treenode's claims are spread over.
	hostCount = 200
	// readsPerWrite sets the rate of the writes that continue while reads are measured.
	readsPerWrite = 10
)

// caller calls one member of either store.
type caller struct {
	prepare, write, read func(context.Context) error
	leads                func(context.Context) (bool, error)
}

// measureIndependent measures one round of both sides with independent callers.
func measureIndependent(ctx context.Context, o options) (r round, err error) {
	// Each member's delayFlushes blocks in a system call, and may keep a processor of the runtime meanwhile.
	runtime.GOMAXPROCS(runtime.NumCPU() + 2*memberCount)
	r.etcd, err = independentRows(ctx, o, o.etcd, etcdArgs, func(ctx context.Context, endpoint string) (caller, error) {
		return etcdCaller(ctx, endpoint, &r.version)
	})
	if err != nil {
		return r, fmt.Errorf("etcd: %w", err)
	}
	rows, err := independentRows(ctx, o, o.treenode, treenodeArgs, treenodeCaller)
	if err != nil {
		return r, fmt.Errorf("treenode: %w", err)
	}
	r.treenode.Results = []benchResult{{rows}}
	return r, nil
}

// independentRows starts a store, measures it, and stops it. A caller from open lasts as long as its context.
func independentRows(ctx context.Context, o options, program string, args memberArgs, open func(context.Context, string) (caller, error)) (rows []row, err error) {
	dir, err := os.MkdirTemp(o.Dir, "")
	if err != nil {
		return nil, err
	}
	m, err := startMembers(o, program, dir, args)
	defer func() { err = errors.Join(err, m.stop(), os.RemoveAll(dir)) }()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	callers := make([]caller, memberCount)
	for i, endpoint := range m.endpoints {
		callers[i], err = open(ctx, endpoint)
		if err != nil {
			return nil, err
		}
	}
	var leader, follower caller
	findLeader := func(ctx context.Context) error {
		for i, c := range callers {
			if leads, err := c.leads(ctx); err != nil || leads {
				leader, follower = c, callers[(i+1)%memberCount]
				return err
			}
		}
		return errors.New("no member leads")
	}
	for _, step := range []func(context.Context) error{findLeader, callers[0].prepare} {
		if err := m.wait(ctx, step); err != nil {
			return nil, err
		}
	}
	for _, c := range []struct {
		name           string
		do, background func(context.Context) error
	}{
		{"write at the leader", leader.write, nil},
		{"write at a follower", follower.write, nil},
		{"read at the leader", leader.read, leader.write},
		{"read at a follower", follower.read, leader.write},
	} {
		r := row{Row: c.name}
		for _, d := range []time.Duration{o.WarmUp, o.Duration} {
			var writes clientResult
			var writer sync.WaitGroup
			if c.background != nil {
				writer.Go(func() { writes = callAtRandom(ctx, float64(o.Rate)/readsPerWrite, d, c.background) })
			}
			calls := callAtRandom(ctx, float64(o.Rate), d, c.do)
			writer.Wait()
			writes.latencies = nil // only their errors count
			r.fill([]clientResult{calls, writes}, d)
		}
		rows = append(rows, r)
	}
	if leads, err := leader.leads(ctx); !leads {
		return nil, errors.Join(errors.New("the leader did not last for the whole measurement"), err)
	}
	return rows, nil
}

// callAtRandom starts rate calls a second for d, whether or not earlier ones have returned. The times
// are random, but the same for both sides.
func callAtRandom(ctx context.Context, rate float64, d time.Duration, do func(context.Context) error) (result clientResult) {
	ctx, cancel := context.WithTimeout(ctx, d+drainTimeout)
	defer cancel()
	random := rand.New(rand.NewPCG(1, uint64(rate))) //nolint:gosec // the times need no secrecy
	var mu sync.Mutex
	var calls sync.WaitGroup
	start := time.Now()
	for at := time.Duration(0); at < d && ctx.Err() == nil; at += time.Duration(random.ExpFloat64() / rate * float64(time.Second)) {
		sleep(at - time.Since(start))
		calls.Go(func() {
			sent := time.Now()
			err := do(ctx)
			mu.Lock()
			defer mu.Unlock()
			result.record(time.Since(sent), err)
		})
	}
	calls.Wait()
	return result
}

// etcdCaller returns a caller that uses etcd's client. Its function leads also sets version.
func etcdCaller(ctx context.Context, endpoint string, version *string) (caller, error) {
	c, err := connect(ctx, endpoint)
	if err != nil {
		return caller{}, err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	l := load{value: strings.Repeat("v", valueBytes)}
	put := func(ctx context.Context, key string) error {
		_, err := c.Put(ctx, key, l.value)
		return err
	}
	return caller{
		prepare: func(ctx context.Context) error { return put(ctx, readKey) },
		write:   func(ctx context.Context) error { return put(ctx, uuid.NewString()) },
		read:    func(ctx context.Context) error { return l.read(ctx, c, nil) },
		leads: func(ctx context.Context) (bool, error) {
			status, err := c.Status(ctx, endpoint)
			if err != nil {
				return false, err
			}
			*version = status.Version
			return status.Leader == status.Header.MemberId, nil
		},
	}, nil
}

// treenodeCaller returns a caller that uses plain HTTP, as separate programs behind a load balancer do.
func treenodeCaller(ctx context.Context, endpoint string) (caller, error) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: maxClients}}
	context.AfterFunc(ctx, client.CloseIdleConnections)
	send := func(ctx context.Context, method, path, body string, result any) error {
		req, err := http.NewRequestWithContext(ctx, method, endpoint+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		data, err := io.ReadAll(resp.Body)
		if err != nil {
			return err
		}
		if resp.StatusCode/100 != 2 {
			return fmt.Errorf("%s: %s", resp.Status, data)
		}
		return json.Unmarshal(data, result)
	}
	host := func() string { return fmt.Sprint("host-", rand.N(hostCount)) } //nolint:gosec // which host is next needs no secrecy
	return caller{
		prepare: func(ctx context.Context) error {
			const create = `{"create_provider":{"name":"host-%d"}},{"set_inventories":{"provider":"host-%[1]d","inventories":{"VCPU":{"total":1000000}}}}`
			var ops []string
			for i := range hostCount {
				ops = append(ops, fmt.Sprintf(create, i))
			}
			return send(ctx, http.MethodPost, "/v1/txn", `{"ops":[`+strings.Join(ops, ",")+`]}`, &struct{}{})
		},
		write: func(ctx context.Context) error {
			const claim = `{"consumers":[{"uuid":%q,"project":"p","user":"u","allocations":[{"provider":%q,"resources":{"VCPU":1}}]}]}`
			return send(ctx, http.MethodPost, "/v1/claims", fmt.Sprintf(claim, uuid.NewString(), host()), &struct{}{})
		},
		read: func(ctx context.Context) error {
			return send(ctx, http.MethodGet, "/v1/providers/"+host(), "", &struct{}{})
		},
		leads: func(ctx context.Context) (bool, error) {
			var status struct{ State string }
			err := send(ctx, http.MethodGet, "/v1/cluster", "", &status)
			return status.State == "leader", err
		},
	}, nil
}
