package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// catchUpTimeout limits the wait for watchers after the writers have stopped.
const catchUpTimeout = 10 * time.Second

// watchedStore is a running cluster of treenode or etcd.
type watchedStore struct {
	name      string
	endpoints []string
	pids      []int
	// write makes change i, and returns its log index or revision.
	write func(ctx context.Context, i int64) (uint64, error)
}

// measureWrites returns the writes per second, the nodes' CPU time for each, and the last position.
func (s *watchedStore) measureWrites(ctx context.Context, w workload) (rate int, cpu time.Duration, last uint64, err error) {
	var writes atomic.Int64
	before := cpuTime(s.pids)
	latencies, elapsed, err := runLoad(ctx, watchersClients, w.duration, func(i int64) error {
		writes.Add(1)
		_, err := s.write(ctx, i)
		return err
	})
	cpu = ((cpuTime(s.pids) - before) / time.Duration(max(writes.Load(), 1))).Round(time.Microsecond)
	if err == nil {
		last, err = s.write(ctx, 0)
	}
	return int(float64(len(latencies)) / elapsed.Seconds()), cpu, last, err
}

// measureUnwatched prints the row without watchers, and returns its rate.
func (s *watchedStore) measureUnwatched(ctx context.Context, w workload) (int, error) {
	rate, cpu, _, err := s.measureWrites(ctx, w)
	printRow(s.name, "none", rate, "", cpu, "", "")
	return rate, err
}

// measureWatched prints the row for watchers of everything that use the given reader.
func (s *watchedStore) measureWatched(ctx context.Context, w workload, reader, label string, unwatched int) (failed error) {
	p, err := startWatcherProcess(ctx, reader, w.watchers, s.endpoints)
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, p.stop()) }()
	var latencies []time.Duration
	for i := range int64(watchersChanges) {
		time.Sleep(watchersPause)
		start := time.Now()
		position, err := s.write(ctx, i)
		if err != nil {
			return err
		}
		at, behind, lost, err := p.await(position)
		if err != nil || behind+lost > 0 {
			return errors.Join(fmt.Errorf("%d watchers missed a lone change", behind+lost), err)
		}
		latencies = append(latencies, at.Sub(start))
	}
	slices.Sort(latencies)
	rate, cpu, last, err := s.measureWrites(ctx, w)
	if err != nil {
		return err
	}
	end := time.Now()
	at, behind, lost, err := p.await(last)
	lag := max(0, at.Sub(end)).Round(10 * time.Millisecond).String()
	switch {
	case lost > 0:
		lag = fmt.Sprintf("%d must list again", lost)
	case behind > 0:
		lag = fmt.Sprintf("over %v", catchUpTimeout)
	}
	printRow(s.name, label, rate, share(rate, unwatched), cpu, percentile(latencies, 0.5), lag)
	return err
}

func share(part, whole int) string { return fmt.Sprintf("%d%%", 100*part/max(whole, 1)) }

// watcherProcess is a child process that runs runWatchers. In this process, the writers would wait
// for the Go scheduler behind the watchers.
type watcherProcess struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// startWatcherProcess returns when all n watchers are watching.
func startWatcherProcess(ctx context.Context, reader string, n int, endpoints []string) (*watcherProcess, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := command(ctx, nil, self, watcherProcessArg, reader, strconv.Itoa(n), strings.Join(endpoints, ","))
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &watcherProcess{cmd, in, bufio.NewReader(out)}
	if _, behind, lost, err := p.await(1); err != nil || behind+lost > 0 {
		return nil, errors.Join(fmt.Errorf("%d of %d watchers did not start", behind+lost, n), err, p.stop())
	}
	return p, nil
}

// await waits until all watchers have reached position, for at most catchUpTimeout. It returns when
// the last one did, how many did not, and how many have lost their watch.
func (p *watcherProcess) await(position uint64) (at time.Time, behind, lost int, err error) {
	if _, err := fmt.Fprintln(p.in, position); err != nil {
		return at, 0, 0, err
	}
	var nanos int64
	_, err = fmt.Fscanln(p.out, &nanos, &behind, &lost)
	return time.Unix(0, nanos), behind, lost, err
}

func (p *watcherProcess) stop() error { return errors.Join(p.in.Close(), p.cmd.Wait()) }
