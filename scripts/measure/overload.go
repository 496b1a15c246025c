package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/certs"
)

const (
	overloadProviders = 100
	// Each node may use cpuQuota in each cpuPeriod, in microseconds, so that one machine can overload it.
	cpuQuota, cpuPeriod = 3000, 20_000
	callerTimeout       = time.Second
	capacityTime        = 4 * time.Second
	overloadTime        = 8 * time.Second
	recoveryTime        = 2 * time.Second
)

// overloadRow is a kind of traffic. request returns the nth request. Without it, one
// Go client lists providers over TLS.
type overloadRow struct {
	name      string
	reconnect bool // each request has a connection of its own
	request   func(n int64) string
}

func httpRequest(method, path, body string) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: treenode\r\nX-Auth-Token: admin\r\nOpenStack-API-Version: placement 1.39\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body)
}

func overloadRows(provider string) []overloadRow {
	read := func(int64) string { return httpRequest("GET", "/v1/providers/"+provider, "") }
	return []overloadRow{
		{name: "claims and reads", request: func(n int64) string {
			if n%2 == 0 {
				return read(n)
			}
			return httpRequest("PUT", "/v1/consumers/"+uuid.NewString(),
				`{"project":"p","user":"u","allocations":[{"provider":"`+provider+`","resources":{"VCPU":1}}]}`)
		}},
		{name: "Placement, lists of 100 providers", request: func(int64) string { return httpRequest("GET", "/resource_providers", "") }},
		{name: "reads, each on a new connection", request: read, reconnect: true},
		{name: "Go client over TLS, lists of 100 providers"},
	}
}

// measureOverload measures how many requests a leader answers in time, if they arrive at
// multiples of its capacity whatever the responses.
func measureOverload(ctx context.Context, w workload) error {
	printHeader("requests", "capacity/s", "at 2x", "at 4x", "at 0.5x, 2 s later", "elections")
	for row := range overloadRows("") {
		if err := w.overload(ctx, row); err != nil {
			return err
		}
	}
	return nil
}

func (w workload) overload(ctx context.Context, row int) (failed error) {
	leader, _, _ := strings.Cut(w.target, ",")
	var options []client.Option
	if w.target == "" {
		var args []string
		if overloadRows("")[row].request == nil {
			config, tlsArgs, err := w.certificates(ctx)
			if err != nil {
				return err
			}
			options, args = []client.Option{client.WithTLS(config)}, tlsArgs
		}
		cluster, err := w.startWith(ctx, options, args...)
		if err != nil {
			return err
		}
		var groups []string
		defer func() {
			failed = errors.Join(failed, cluster.End(ctx))
			for _, group := range groups {
				failed = errors.Join(failed, os.Remove(group))
			}
		}()
		for _, node := range cluster.Members() {
			if err := limitCPU(cluster.PID(node), &groups); err != nil {
				return fmt.Errorf("cannot limit a node's CPU time, which needs root: %w", err)
			}
		}
		node, err := cluster.Leader(ctx)
		if err != nil {
			return err
		}
		leader = cluster.Endpoint(node)
	}
	c, err := client.New([]string{leader}, options...)
	if err != nil {
		return err
	}
	defer c.Close()
	provider, err := createHosts(ctx, c)
	if err != nil {
		return err
	}
	before, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	endpoint, err := url.Parse(leader)
	if err != nil {
		return err
	}
	f := &flood{overloadRow: overloadRows(provider)[row], endpoint: endpoint}
	f.list = func(deadline time.Time) bool {
		ctx, cancel := context.WithDeadline(client.WithEndpoint(ctx, leader), deadline) // the followers would add capacity
		defer cancel()
		_, err := c.ProvidersPage(ctx, client.ProviderFilter{}, overloadProviders, "")
		return err == nil
	}
	defer f.closeIdle()
	f.closedLoop(capacityTime / 2) // to warm up
	capacity := f.closedLoop(capacityTime)
	if capacity == 0 {
		return errors.New("no request has succeeded")
	}
	var overloaded, recovered []float64
	for _, factor := range []float64{2, 4} {
		flooded := f.openLoop(factor*capacity, overloadTime)
		f.openLoop(capacity/2, recoveryTime)
		afterwards := f.openLoop(capacity/2, recoveryTime)
		f.running.Wait()
		overloaded = append(overloaded, float64(flooded.Load())/overloadTime.Seconds()/capacity)
		recovered = append(recovered, float64(afterwards.Load())/recoveryTime.Seconds()/(capacity/2))
	}
	after, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	percent := func(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }
	printRow(f.name, int(capacity), percent(overloaded[0]), percent(overloaded[1]), percent(min(recovered[0], recovered[1])), after.Term-before.Term)
	return nil
}

// certificates returns a client's TLS configuration and the matching flags for nodes.
func (w workload) certificates(ctx context.Context) (*tls.Config, []string, error) {
	for _, args := range [][]string{{"cert", "ca"}, {"cert", "node", "n", "--host", "127.0.0.1"}} {
		cmd := exec.CommandContext(ctx, w.binary, args...) //nolint:gosec // the program to measure
		cmd.Dir = w.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, nil, fmt.Errorf("%w: %s", err, out)
		}
	}
	dir := filepath.Join(w.dir, "certs")
	config, err := certs.Client(dir+"/api-ca.crt", "", "")
	return config, []string{"--tls-cert", dir + "/n/api.crt", "--tls-key", dir + "/n/api.key"}, err
}

// createHosts creates overloadProviders hosts unless they exist, and returns the name of one.
func createHosts(ctx context.Context, c *client.Client) (name string, err error) {
	for i := range overloadProviders {
		name = "overload-" + strconv.Itoa(i)
		_, err := c.CreateProvider(ctx, client.CreateProvider{Name: name})
		if err != nil && !client.IsRejected(err) {
			return "", err
		}
	}
	_, err = c.SetInventories(ctx, name, map[string]client.Inventory{"VCPU": {Total: 1 << 30}})
	return name, err
}

// limitCPU puts a process into a new cgroup, which it adds to groups. The high weight
// makes the quota the limit, and not other work on the machine.
func limitCPU(pid int, groups *[]string) error {
	root := "/sys/fs/cgroup"
	settings := [][2]string{{"cpu.max", fmt.Sprint(cpuQuota, cpuPeriod)}, {"cpu.weight", "800"}}
	if _, err := os.Stat(root + "/cpu"); err == nil { // cgroups version 1
		root += "/cpu"
		settings = [][2]string{{"cpu.cfs_period_us", fmt.Sprint(cpuPeriod)}, {"cpu.cfs_quota_us", fmt.Sprint(cpuQuota)}, {"cpu.shares", "8192"}}
	}
	group, err := os.MkdirTemp(root, "treenode-measure-")
	if err != nil {
		return err
	}
	*groups = append(*groups, group)
	for _, s := range append(settings, [2]string{"cgroup.procs", strconv.Itoa(pid)}) {
		if err := os.WriteFile(filepath.Join(group, s[0]), []byte(s[1]), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// flood sends requests without retries. It is much cheaper than net/http's client, which
// could not keep up on the nodes' machine.
type flood struct {
	overloadRow
	endpoint *url.URL
	list     func(deadline time.Time) bool // for a row without requests
	sent     atomic.Int64
	running  sync.WaitGroup

	mu   sync.Mutex
	idle []*floodConn
}

type floodConn struct {
	net.Conn
	reader *bufio.Reader
}

// closedLoop returns the successes per second of 64 callers that wait for their responses.
func (f *flood) closedLoop(duration time.Duration) float64 {
	var succeeded atomic.Int64
	end := time.Now().Add(duration)
	for range 64 {
		f.running.Go(func() {
			for time.Now().Before(end) {
				if f.call(time.Now().Add(callerTimeout)) {
					succeeded.Add(1)
				}
			}
		})
	}
	f.running.Wait()
	return float64(succeeded.Load()) / duration.Seconds()
}

// openLoop starts requests at a rate. The count of successes is final after f.running.Wait.
func (f *flood) openLoop(perSecond float64, duration time.Duration) *atomic.Int64 {
	succeeded := new(atomic.Int64)
	start := time.Now()
	for n := range int(perSecond * duration.Seconds()) {
		due := start.Add(time.Duration(float64(n) / perSecond * float64(time.Second)))
		time.Sleep(time.Until(due))
		f.running.Go(func() {
			if f.call(due.Add(callerTimeout)) {
				succeeded.Add(1)
			}
		})
	}
	return succeeded
}

// call reports whether one request succeeds before the deadline, at which it hangs up.
func (f *flood) call(deadline time.Time) bool {
	if f.request == nil {
		return f.list(deadline)
	}
	c, err := f.connect(deadline)
	if err != nil {
		return false
	}
	resp, err := c.roundTrip(f.request(f.sent.Add(1)), deadline) //nolint:bodyclose // roundTrip has closed the body
	if err != nil || resp.Close || f.reconnect {
		_ = c.Close() // nothing more is expected
	} else {
		f.mu.Lock()
		f.idle = append(f.idle, c)
		f.mu.Unlock()
	}
	return err == nil && resp.StatusCode/100 == 2
}

func (f *flood) connect(deadline time.Time) (*floodConn, error) {
	f.mu.Lock()
	if last := len(f.idle) - 1; last >= 0 {
		defer f.mu.Unlock()
		c := f.idle[last]
		f.idle = f.idle[:last]
		return c, nil
	}
	f.mu.Unlock()
	c, err := (&net.Dialer{Deadline: deadline, KeepAlive: -1}).Dial("tcp", f.endpoint.Host)
	if err != nil {
		return nil, err
	}
	if f.endpoint.Scheme == "https" {
		c = tls.Client(c, &tls.Config{ServerName: f.endpoint.Hostname(), MinVersion: tls.VersionTLS13})
	}
	return &floodConn{c, bufio.NewReader(c)}, nil
}

func (c *floodConn) roundTrip(request string, deadline time.Time) (*http.Response, error) {
	if err := c.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if _, err := io.WriteString(c, request); err != nil {
		return nil, err
	}
	resp, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return nil, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp, errors.Join(err, resp.Body.Close())
}

func (f *flood) closeIdle() {
	for _, c := range f.idle {
		_ = c.Close() // nothing is in flight
	}
}
