package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// growthCalls is how often a feature runs at each size. The cheapest call counts, because garbage collection and
	// the node's other work only add to a call.
	growthCalls = 3
	// growthTimeout is above the node's limit for a request, so that the node's own error is reported.
	growthTimeout = 30 * time.Second
)

// growthRow is the CPU time of one feature on one shape, at the usual size and at ten times that.
type growthRow struct {
	shape   string
	feature feature
	cost    [2]time.Duration
	err     error // a cost is then only the time until the failure
}

func (r *growthRow) name() string { return r.shape + ", " + r.feature.via + ": " + r.feature.name }

func (r *growthRow) ratio() float64 { return float64(r.cost[1]) / float64(r.cost[0]) }

// measureGrowth prints every row, the greatest ratio first. It fails afterwards if a feature has failed.
func measureGrowth(ctx context.Context, w workload) error {
	size := cmp.Or(w.providers, 10_000)
	rows, failed := growthRows(ctx, w, growthCalls, size/10, size)
	if failed != nil {
		return failed
	}
	slices.SortStableFunc(rows, func(a, b *growthRow) int { return cmp.Compare(b.ratio(), a.ratio()) })
	printHeader("row", fmt.Sprintf("CPU ms at %d", size/10), fmt.Sprintf("at %d", size), "ratio")
	for _, r := range rows {
		printRow(r.name(), fmt.Sprintf("%.2f", r.cost[0].Seconds()*1000), fmt.Sprintf("%.2f", r.cost[1].Seconds()*1000), fmt.Sprintf("%.1fx", r.ratio()))
		if r.err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", r.name(), r.err))
		}
	}
	return failed
}

// growthRows measures the rows that w.words select, at one or two sizes.
func growthRows(ctx context.Context, w workload, calls int, sizes ...int) ([]*growthRow, error) {
	var all []*growthRow
	for _, s := range shapes {
		rows := selectRows(s, w.words)
		if len(rows) == 0 {
			continue
		}
		for i, size := range sizes {
			err := withSite(ctx, w, s, size, func(site *site) {
				for _, r := range rows {
					cost, err := site.cost(ctx, r.feature, calls)
					r.cost[i], r.err = cost, cmp.Or(r.err, err)
				}
			})
			if err != nil {
				return nil, fmt.Errorf("%s of size %d: %w", s.name, size, err)
			}
		}
		all = append(all, rows...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no row has all of the words %q", w.words)
	}
	return all, nil
}

// selectRows returns the rows of a shape whose names contain all of the words.
func selectRows(s shape, words []string) (rows []*growthRow) {
	all := s.features
	if !s.special {
		all = slices.Concat(features, all)
	}
	for _, f := range all {
		r := &growthRow{shape: s.name, feature: f}
		if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(r.name(), word) }) {
			rows = append(rows, r)
		}
	}
	return rows
}

// site is one node that holds a shape.
type site struct {
	shape
	size    int
	area    string // the name of the last one
	client  *client.Client
	program string
	dir     string
	url     string
	pid     int
	// commands is the CPU time of the commands that have ended.
	commands time.Duration
	// waiters are the goroutines whose claims wait in the queue.
	waiters sync.WaitGroup
}

// withSite starts a node, builds the shape on it, calls use, and stops the node.
func withSite(ctx context.Context, w workload, shape shape, size int, use func(*site)) (failed error) {
	dir, err := os.MkdirTemp(w.dir, "")
	if err != nil {
		return err
	}
	program, err := filepath.Abs(w.binary)
	if err != nil {
		return err
	}
	cluster, err := stage.StartCluster(ctx, stage.Config{
		Program: program, Dir: dir, Nodes: 1, Loopback: true, Args: []string{"--audit-dir", filepath.Join(dir, "audit")},
		Client: []client.Option{client.WithTimeout(growthTimeout), client.WithAttemptTimeout(growthTimeout)},
	})
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx), os.RemoveAll(dir)) }()
	s := &site{shape: shape, size: size, client: cluster.Client, program: program, dir: dir, url: cluster.Endpoint(0), pid: cluster.PID(0)}
	defer s.waiters.Wait()
	building, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.build(building); err != nil {
		return err
	}
	use(s)
	return ctx.Err()
}

// cost returns the CPU time that the node and the caller need for the cheapest of several calls of a feature.
func (s *site) cost(ctx context.Context, f feature, calls int) (time.Duration, error) {
	costs := make([]time.Duration, calls)
	for i := range costs {
		cost, err := s.costOfCall(ctx, f)
		if err != nil {
			return cost, err
		}
		costs[i] = cost
	}
	return slices.Min(costs), nil
}

func (s *site) costOfCall(ctx context.Context, f feature) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, growthTimeout)
	defer cancel()
	if err := s.changeState(ctx); err != nil {
		return 0, err
	}
	before, errBefore := s.cpuTime()
	errRun := f.run(ctx, s)
	after, errAfter := s.cpuTime()
	return after - before, errors.Join(errBefore, errRun, errAfter)
}

// changeState claims and releases the licence, so that the node can't answer the next call from its cache of the last.
// It then waits until the node has used little CPU time for an interval, or is busy for longer than a write explains.
func (s *site) changeState(ctx context.Context) error {
	const interval, maxIntervals = 2 * time.Millisecond, 250
	licence := []wire.Allocation{{Provider: "licence", Resources: map[string]int64{"CUSTOM_LICENCE": 1}}}
	err := s.commit(ctx, []wire.Op{
		{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: spareConsumer, Allocations: licence}}}},
		{Release: &wire.Release{Consumers: []string{spareConsumer}}},
	})
	if err != nil {
		return err
	}
	var before time.Duration
	for range maxIntervals {
		used, err := processCPUTime(s.pid)
		if err != nil || used-before < interval/10 {
			return err
		}
		before = used
		time.Sleep(interval)
	}
	return nil
}

func (s *site) cpuTime() (time.Duration, error) {
	node, errNode := processCPUTime(s.pid)
	own, errOwn := processCPUTime(os.Getpid())
	return node + own + s.commands, errors.Join(errNode, errOwn)
}

// expand replaces the variables in a command line or request. $MANY grows with the size, up to the greatest
// count of a claim. So a feature that reads the whole shape for each of many things has a ratio near 100.
func (s *site) expand(text string) string {
	return strings.NewReplacer(
		"$CLASS", s.class, "$AREA", s.area, "$MANY", strconv.Itoa(min(s.size/20, 1000)),
		"$EXCESS", strconv.Itoa(cmp.Or(s.excess, 1_000_000)),
		"$UUID", spareConsumer, "$LEAF", leafUUID, "$AGGREGATE", aggregateUUID(0),
		"$VM", vmUUID, "$NET", s.network(),
	).Replace(text)
}

// network returns the first three numbers of the addresses in the last subnet of the shape "subnets".
func (s *site) network() string { return networkOf(numSubnets(s.size) - 1) }

// command runs treenode without the user's settings. The line's arguments are separated by spaces.
func (s *site) command(ctx context.Context, line string, stdout io.Writer) error {
	cmd := exec.CommandContext(ctx, s.program, strings.Fields(s.expand(line))...) //nolint:gosec // the program to measure
	var stderr bytes.Buffer
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.dir, "PATH=" + os.Getenv("PATH"), "TREENODE_ENDPOINTS=" + s.url, "TREENODE_RUN_DIR=" + s.dir}
	cmd.Stdout, cmd.Stderr = stdout, &stderr
	err := cmd.Run()
	if cmd.ProcessState != nil {
		s.commands += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	if err != nil {
		return fmt.Errorf("%w: %.300s", err, &stderr)
	}
	return nil
}

// request sends "METHOD PATH" or "METHOD PATH BODY". With "409 " in front, the request must be refused.
func (s *site) request(ctx context.Context, line string) error {
	line, refused := strings.CutPrefix(s.expand(line), "409 ")
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	_, status, err := send(ctx, method, s.url+path, body)
	if !refused {
		return err
	}
	if status != http.StatusConflict {
		return errors.Join(fmt.Errorf("got status %d, want 409", status), err)
	}
	return nil
}
