package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// watcherProcessArg is the first argument of a watcherProcess.
	watcherProcessArg = "watcher-process"
	// sampleInterval is how often a watcherProcess checks its watchers.
	sampleInterval = 5 * time.Millisecond
)

// errWatchLost means that a watcher fell behind by more than the store retains.
var errWatchLost = errors.New("the changes are gone")

// watchReaders watch one project or key at an endpoint, or everything if only is empty. They report each
// position that they reach. The first report means that the watch has started.
var watchReaders = map[string]func(endpoint, only string, reached func(uint64)) error{
	"treenode": readStream,
	"etcd":     readEtcdStream,
}

// watcherProcess is a child process that runs runWatchers. In this process, the writers would wait
// for the Go scheduler behind the watchers.
type watcherProcess struct {
	cmd     *exec.Cmd
	in      io.Closer
	slowest timeline      // the progress of the watcher that is furthest behind
	ended   chan struct{} // closed at the end of its output
}

// startWatcherProcess returns when all n watchers are watching.
func startWatcherProcess(ctx context.Context, store, only string, n int, endpoints []string) (*watcherProcess, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self, watcherProcessArg, store, only, strconv.Itoa(n), strings.Join(endpoints, ",")) //nolint:gosec // the program to measure
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &watcherProcess{cmd: cmd, in: in, ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		for lines := bufio.NewReader(out); ; {
			var position uint64
			var nanos int64
			if _, err := fmt.Fscanln(lines, &position, &nanos); err != nil {
				return // stop reports why the process ended
			}
			p.slowest.add(position, time.Unix(0, nanos))
		}
	}()
	if _, ok := p.await(1, time.Now().Add(stage.WaitTimeout)); !ok {
		return nil, errors.Join(errors.New("not all watchers started"), p.stop())
	}
	return p, nil
}

// await returns when all watchers reached position. If they have not by the deadline or the end of the
// process, it returns the current time and false.
func (p *watcherProcess) await(position uint64, deadline time.Time) (time.Time, bool) {
	for {
		if at, ok := p.slowest.reached(position); ok {
			return at, true
		}
		if now := time.Now(); now.After(deadline) {
			return now, false
		}
		select {
		case <-p.ended:
			return time.Now(), false
		case <-time.After(sampleInterval):
		}
	}
}

// lags returns, sorted, how long after its response each write had reached all watchers. A lag above
// timeout may be too low.
func (p *watcherProcess) lags(writes []point, timeout time.Duration) []time.Duration {
	var all []time.Duration
	for _, w := range writes {
		at, _ := p.await(w.position, w.at.Add(timeout))
		all = append(all, max(0, at.Sub(w.at)))
	}
	slices.Sort(all)
	return all
}

func (p *watcherProcess) stop() error {
	err := p.in.Close()
	<-p.ended
	return errors.Join(err, p.cmd.Wait())
}

// runWatchers is the main function of a watcherProcess. Whenever its slowest watcher has advanced, it
// prints the position and the time. It returns at the end of its standard input.
func runWatchers(args []string) error {
	if len(args) != 4 || watchReaders[args[0]] == nil {
		return errors.New("expected a store, what to watch, a number of watchers and endpoints")
	}
	n, err := strconv.Atoi(args[2])
	if err != nil || n < 1 {
		return fmt.Errorf("%q is not a number of watchers", args[2])
	}
	read, only, endpoints := watchReaders[args[0]], args[1], strings.Split(args[3], ",")
	positions, ended := make([]atomic.Uint64, n), make(chan error, n+1)
	for i := range positions {
		go func() {
			err := read(endpoints[i%len(endpoints)], only, positions[i].Store)
			for errors.Is(err, errWatchLost) { // it goes on causing load, but never counts as caught up
				err = read(endpoints[i%len(endpoints)], only, func(uint64) {})
			}
			ended <- err
		}()
	}
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		ended <- err
	}()
	for printed := uint64(0); ; {
		select {
		case err := <-ended:
			return err
		case <-time.After(sampleInterval):
		}
		slowest := uint64(math.MaxUint64)
		for i := range positions {
			slowest = min(slowest, positions[i].Load())
		}
		if slowest > printed {
			printed = slowest
			fmt.Println(slowest, time.Now().UnixNano())
		}
	}
}

// readStream receives all events, but parses only their cursors.
func readStream(endpoint, project string, reached func(uint64)) error {
	query := url.Values{}
	if project != "" {
		query.Set("project", project)
	}
	resp, err := http.Get(endpoint + "/v1/watch?" + query.Encode()) //nolint:gosec // a node that this program started
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("watch: %s", resp.Status)
	}
	for lines := bufio.NewReaderSize(resp.Body, 64<<10); ; {
		line, err := lines.ReadSlice('\n')
		if err != nil {
			return err
		}
		if rest, ok := bytes.CutPrefix(line, []byte(`{"cursor":"`)); ok {
			cursor, _, _ := bytes.Cut(rest, []byte(`"`))
			index, err := strconv.ParseUint(string(cursor[bytes.IndexByte(cursor, ':')+1:]), 10, 64)
			if err != nil {
				return err
			}
			reached(index)
		} else if bytes.HasPrefix(line, []byte(`{"error"`)) {
			if bytes.Contains(line, []byte(wire.CodeChangesGone)) {
				return errWatchLost
			}
			return fmt.Errorf("watch: %s", line)
		}
	}
}
