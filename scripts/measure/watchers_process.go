package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// watcherProcessArg is the first argument of a watcherProcess.
const watcherProcessArg = "watcher-process"

// errWatchLost means that a watcher fell behind by more than the store retains.
var errWatchLost = errors.New("the changes are gone")

// watchReaders watch everything at an endpoint, and report each position that they reach. The first
// report means that the watch has started.
var watchReaders = map[string]func(endpoint string, reached func(uint64)) error{
	"stream": readStream, "client": readWithClient, "etcd": readEtcdStream,
}

// watcherProgress is the state of one watcher.
type watcherProgress struct {
	mu       sync.Mutex
	position uint64
	at       time.Time
	err      error
}

func (p *watcherProgress) reach(position uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if position > p.position {
		p.position, p.at = position, time.Now()
	}
}

// runWatchers is the main function of a watcherProcess. It answers each position on its standard input
// as watcherProcess.await describes, and returns at the end of the input.
func runWatchers(args []string) error {
	if len(args) != 3 || watchReaders[args[0]] == nil {
		return errors.New("expected a reader, a number of watchers and endpoints")
	}
	n, err := strconv.Atoi(args[1])
	if err != nil || n < 1 {
		return fmt.Errorf("%q is not a number of watchers", args[1])
	}
	all, endpoints := make([]watcherProgress, n), strings.Split(args[2], ",")
	for i := range all {
		go func() {
			err := watchReaders[args[0]](endpoints[i%len(endpoints)], all[i].reach)
			all[i].mu.Lock()
			defer all[i].mu.Unlock()
			all[i].err = err
		}()
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		position, err := strconv.ParseUint(in.Text(), 10, 64)
		if err != nil {
			return err
		}
		for deadline := time.Now().Add(catchUpTimeout); ; time.Sleep(5 * time.Millisecond) {
			last, behind, lost, err := summarize(all, position)
			if err != nil {
				return err
			}
			if behind == 0 || time.Now().After(deadline) {
				fmt.Println(last, behind, lost)
				break
			}
		}
	}
	return nil
}

func summarize(all []watcherProgress, position uint64) (lastNanos int64, behind, lost int, err error) {
	for i := range all {
		p := &all[i]
		p.mu.Lock()
		switch {
		case p.position >= position:
			lastNanos = max(lastNanos, p.at.UnixNano())
		case errors.Is(p.err, errWatchLost):
			lost++
		case p.err != nil:
			err = p.err
		default:
			behind++
		}
		p.mu.Unlock()
	}
	return lastNanos, behind, lost, err
}

// readStream receives all events, but parses only their cursors.
func readStream(endpoint string, reached func(uint64)) error {
	resp, err := http.Get(endpoint + "/v1/watch") //nolint:gosec // a node that this program started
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
			index, err := cursorIndex(string(cursor))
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

// readWithClient decodes every event.
func readWithClient(endpoint string, reached func(uint64)) error {
	c, err := client.New([]string{endpoint})
	if err != nil {
		return err
	}
	for e, err := range c.Watch(client.WithEndpoint(context.Background(), endpoint), client.WatchOptions{}) {
		if client.CodeOf(err) == wire.CodeChangesGone {
			return errWatchLost
		}
		if err != nil {
			return err
		}
		if e.Cursor != "" {
			index, err := cursorIndex(e.Cursor)
			if err != nil {
				return err
			}
			reached(index)
		}
	}
	return io.ErrUnexpectedEOF
}

func cursorIndex(cursor string) (uint64, error) {
	return strconv.ParseUint(cursor[strings.IndexByte(cursor, ':')+1:], 10, 64)
}
