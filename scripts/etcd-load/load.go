package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	valueBytes = 256
	// keyCount is the size of the key space for writes.
	keyCount = 100_000
	// readKey is the key that the read rows get.
	readKey = "read"
	// clientsPerConnection is roughly how many clients share one gRPC connection.
	clientsPerConnection = 100
	// drainTimeout limits the wait for requests in flight at the end of a row.
	drainTimeout = 30 * time.Second
	dialTimeout  = 10 * time.Second
)

// measureEtcd starts members, runs the rows, and stops the members.
func measureEtcd(ctx context.Context, o options) (rows []row, version string, err error) {
	dir := filepath.Join(o.Dir, "etcd")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, "", err
	}
	m, err := startMembers(o, o.etcd, dir, etcdArgs)
	defer func() { err = errors.Join(err, m.stop(), os.RemoveAll(dir)) }()
	if err != nil {
		return nil, "", err
	}
	var value [valueBytes]byte
	if _, err := rand.Read(value[:]); err != nil {
		return nil, "", err
	}
	l := &load{options: o, value: string(value[:]), endpoints: m.endpoints}
	if err := m.wait(ctx, l.prepare); err != nil {
		return nil, "", err
	}
	for _, n := range o.Writers {
		rows, err = l.row(ctx, rows, "client-claims", n, l.put)
		if err != nil {
			return nil, "", err
		}
	}
	for _, n := range o.Readers {
		rows, err = l.row(ctx, rows, "client-reads", n, l.read)
		if err != nil {
			return nil, "", err
		}
	}
	return rows, l.version, nil
}

// load holds the state that all rows against one etcd cluster share.
type load struct {
	options
	value     string
	endpoints []string // members that receive requests
	version   string
}

func connect(ctx context.Context, endpoint string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Context: ctx, Endpoints: []string{endpoint}, DialTimeout: dialTimeout, Logger: zap.NewNop(),
	})
}

// prepare writes the key for reads and checks that each member serves it. With LeaderOnly, it keeps
// only the leader's endpoint.
func (l *load) prepare(ctx context.Context) error {
	var leader []string
	for _, endpoint := range l.endpoints {
		err := func() (err error) {
			c, err := connect(ctx, endpoint)
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, c.Close()) }()
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			if _, err := c.Put(ctx, readKey, l.value); err != nil {
				return err
			}
			if err := l.read(ctx, c, nil); err != nil {
				return err
			}
			status, err := c.Status(ctx, endpoint)
			if err != nil {
				return err
			}
			l.version = status.Version
			if status.Leader == status.Header.MemberId {
				leader = append(leader, endpoint)
			}
			return nil
		}()
		if err != nil {
			return err
		}
	}
	if l.LeaderOnly {
		if len(leader) != 1 {
			return fmt.Errorf("%d members say that they lead", len(leader))
		}
		l.endpoints = leader
	}
	return nil
}

func (l *load) put(ctx context.Context, c *clientv3.Client, random *mathrand.Rand) error {
	_, err := c.Put(ctx, fmt.Sprintf("key-%012d", random.IntN(keyCount)), l.value)
	return err
}

// read gets one key. etcd's reads are linearizable by default.
func (l *load) read(ctx context.Context, c *clientv3.Client, _ *mathrand.Rand) error {
	r, err := c.Get(ctx, readKey)
	if err != nil {
		return err
	}
	if len(r.Kvs) != 1 || string(r.Kvs[0].Value) != l.value {
		return errors.New("the response is not the value that was written")
	}
	return nil
}

// connections returns the number of connections for the clients. Clients are spread evenly over the
// members.
func connections(clients, members int) int {
	perMember := (clients + members - 1) / members
	return min(clients, members*((perMember+clientsPerConnection-1)/clientsPerConnection))
}

// row warms up and then measures the given number of clients.
func (l *load) row(ctx context.Context, rows []row, name string, clients int, do func(context.Context, *clientv3.Client, *mathrand.Rand) error) (_ []row, err error) {
	open := make([]*clientv3.Client, connections(clients, len(l.endpoints)))
	for i := range open {
		c, err := connect(ctx, l.endpoints[i%len(l.endpoints)])
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		open[i] = c
	}
	r := row{Row: fmt.Sprintf("%s@%d", name, clients), Clients: clients}
	for _, d := range []time.Duration{l.WarmUp, l.Duration} {
		start := time.Now()
		all := make([]clientResult, clients)
		end := start.Add(d)
		ctx, cancel := context.WithDeadline(ctx, end.Add(drainTimeout))
		var wait sync.WaitGroup
		for i := range all {
			wait.Go(func() {
				random := mathrand.New(mathrand.NewPCG(1, uint64(i))) //nolint:gosec // which key is next needs no secrecy
				all[i].loop(end, func() error { return do(ctx, open[i%len(open)], random) })
			})
		}
		wait.Wait()
		elapsed := time.Since(start)
		cancel()
		r.fill(all, elapsed)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return append(rows, r), nil
}

// clientResult holds one client's measurements.
type clientResult struct {
	latencies []time.Duration // successful requests only
	errors    int
	lastError string
}

// loop calls do until end. A call in flight at the end is completed and counted.
func (s *clientResult) loop(end time.Time, do func() error) {
	for start := time.Now(); start.Before(end); start = time.Now() {
		err := do()
		s.record(time.Since(start), err)
	}
}

func (s *clientResult) record(took time.Duration, err error) {
	if err != nil {
		s.errors++
		s.lastError = err.Error()
		return
	}
	s.latencies = append(s.latencies, took)
}

// fill sets the row's results and adds to its errors.
func (r *row) fill(all []clientResult, elapsed time.Duration) {
	var latencies []time.Duration
	for _, s := range all {
		latencies = append(latencies, s.latencies...)
		r.Errors += s.errors
		if s.lastError != "" && !slices.Contains(r.ErrorTexts, s.lastError) && len(r.ErrorTexts) < maxErrorTexts {
			r.ErrorTexts = append(r.ErrorTexts, s.lastError)
		}
	}
	slices.Sort(latencies)
	r.PerSecond = float64(len(latencies)) / elapsed.Seconds()
	if len(latencies) > 0 {
		r.P50Millis, r.P99Millis = quantile(latencies, 0.5), quantile(latencies, 0.99)
	}
}

// quantile returns the q-quantile of sorted, in milliseconds.
func quantile(sorted []time.Duration, q float64) float64 {
	return float64(sorted[min(int(q*float64(len(sorted))), len(sorted)-1)].Microseconds()) / 1000
}
