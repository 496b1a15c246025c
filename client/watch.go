package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// WatchOptions selects the changes to watch. The zero value selects all future
// changes.
type WatchOptions struct {
	// After is the cursor of an event, or the index of a response in decimal. The
	// watch starts after it.
	After string
	// Below restricts the watch to the subtree of a provider, given by UUID or name,
	// and follows it through renames. Project and Consumer restrict it to their
	// claims.
	Below, Project, Consumer string
	// Kinds restricts the watch to changes that affect these kinds of values, such as
	// inventory or allocation. If it is empty, all kinds match.
	Kinds []string
	// Objects includes the complete providers and consumers in each event.
	Objects bool
}

// Watch yields changes as they happen. Each is yielded once and in order, even across
// lost connections and leader changes. Events without a Change report the cluster's
// progress in their Cursor.
//
// Iteration stops when the context ends or after an error. CodeChangesGone means that
// changes were missed: list again, and watch from the index of that response.
func (c *Client) Watch(ctx context.Context, o WatchOptions) iter.Seq2[wire.Event, error] {
	return func(yield func(wire.Event, error) bool) {
		w := &watch{c: c, o: o, yield: yield}
		for {
			err := w.follow(ctx)
			switch {
			case w.stopped:
				return
			case ctx.Err() != nil:
				yield(wire.Event{}, context.Cause(ctx))
				return
			case err != nil && !IsNotApplied(err):
				yield(wire.Event{}, err)
				return
			case !pause(ctx, watchRetryDelay):
				yield(wire.Event{}, context.Cause(ctx))
				return
			}
		}
	}
}

// watchRetryDelay is the delay before a watch reconnects.
const watchRetryDelay = 100 * time.Millisecond

// watchIdleTimeout is how long a watch may receive nothing, even if the attempt
// timeout is shorter. A healthy node reports its progress every three seconds.
const watchIdleTimeout = 6 * time.Second

// watch holds the state of Watch.
type watch struct {
	c       *Client
	o       WatchOptions
	yield   func(wire.Event, error) bool
	stopped bool
	// index and command identify the last change yielded. After a reconnect, the
	// server repeats all changes of a log entry that was only partly received.
	index   uint64
	command int
}

// errWatchStopped ends a stream after the caller has stopped iterating.
var errWatchStopped = errors.New("the caller stopped the watch")

// follow yields changes until the connection is lost.
func (w *watch) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopTimer := func() bool { return true }
	if w.c.timeout > 0 {
		stopTimer = time.AfterFunc(w.c.timeout, func() { cancel(errCallTimeout) }).Stop
		defer stopTimer()
	}
	if err := w.resolveNames(ctx); err != nil {
		return err
	}
	q := url.Values{}
	for name, value := range map[string]string{
		"after": w.o.After, "below": w.o.Below, "project": w.o.Project, "consumer": w.o.Consumer, "kinds": strings.Join(w.o.Kinds, ","),
	} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if w.o.Objects {
		q.Set("objects", "true")
	}
	var readErr error
	r := request{method: http.MethodGet, path: path("watch"), query: q, effect: repeatable, streamIdleTimeout: watchIdleTimeout, stream: func(body io.Reader) error {
		stopTimer()
		readErr = w.read(body)
		return nil // the events so far are valid, however the connection ended
	}}
	var sent string
	r.onToken = func(token string) { sent = token }
	if err := w.c.sendUntil(ctx, r, nil); err != nil {
		return err
	}
	// A rejected token may have a successor. Without one, another attempt could not succeed, and the limit
	// on wrong credentials might hide the rejection for any length of time.
	if e, ok := errors.AsType[*Error](readErr); ok && (e.Code != wire.CodeUnauthenticated || w.c.stillHasToken(ctx, sent)) {
		return e
	}
	return nil
}

// resolveNames replaces names with UUIDs, because the objects may have been renamed or
// removed by the time the watch reconnects. Unknown names are left for the server to
// reject.
func (w *watch) resolveNames(ctx context.Context) error {
	if _, isUUID := canonicalUUID(w.o.Below); w.o.Below != "" && !isUUID {
		p, err := w.c.Provider(ctx, w.o.Below)
		if err == nil {
			w.o.Below = p.UUID
		} else if !IsRejected(err) {
			return err
		}
	}
	if _, isUUID := canonicalUUID(w.o.Consumer); w.o.Consumer != "" && !isUUID {
		c, err := w.c.Consumer(ctx, w.o.Consumer)
		if err == nil {
			w.o.Consumer = c.UUID
		} else if !IsRejected(err) {
			return err
		}
	}
	return nil
}

func (w *watch) read(body io.Reader) error {
	d := json.NewDecoder(body) // it buffers its input
	for {
		var e wire.Event
		if err := d.Decode(&e); err != nil {
			return err // the connection is lost
		}
		if e.Error != nil {
			return &Error{WireError: e.Error}
		}
		if change := e.Change; change != nil {
			if change.Index < w.index || change.Index == w.index && change.Command <= w.command {
				continue
			}
			w.index, w.command = change.Index, change.Command
		}
		if e.Cursor != "" {
			w.o.After = e.Cursor
		}
		if !w.yield(e, nil) {
			w.stopped = true
			return errWatchStopped
		}
	}
}
