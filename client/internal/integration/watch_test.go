package integration

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

// watched returns the names of the providers that a watch reports, up to the one named
// last.
func watched(t *testing.T, c *client.Client, o client.WatchOptions, last string) (names []string, cursor string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for e, err := range c.Watch(ctx, o) {
		if err != nil {
			t.Fatal(err)
		}
		cursor = max(cursor, e.Cursor)
		if e.Change == nil {
			continue
		}
		for _, change := range e.Change.Changes {
			if change.Kind == "provider" && change.Field == "name" && change.Before == "" {
				names = append(names, change.After)
			}
		}
		if slices.Contains(names, last) {
			return names, e.Cursor
		}
	}
	t.Fatalf("the watch ended; it saw %v", names)
	return nil, ""
}

func checked[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func TestWatch(t *testing.T) {
	c := checked[*client.Client](t)(client.New([]string{clienttest.New(t).URL}))
	defer c.Close()
	ctx := t.Context()
	result := checked[wire.Result](t)
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "rack"}))
	first := result(c.CreateProvider(ctx, wire.CreateProvider{Name: "a", Parent: "rack"}))
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "b"}))
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "c", Parent: "a"}))

	names, cursor := watched(t, c, client.WatchOptions{After: "0"}, "c")
	if !slices.Equal(names, []string{"rack", "a", "b", "c"}) {
		t.Errorf("the watch reported %v; want [rack a b c]", names)
	}
	if names, _ := watched(t, c, client.WatchOptions{After: "0", Below: "a"}, "c"); !slices.Equal(names, []string{"a", "c"}) {
		t.Errorf("below a: %v", names)
	}
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "d"}))
	if names, _ := watched(t, c, client.WatchOptions{After: cursor}, "d"); !slices.Equal(names, []string{"d"}) {
		t.Errorf("behind the cursor: %v", names)
	}
	if first.Index == 0 {
		t.Error("no index")
	}
	for _, err := range c.Watch(ctx, client.WatchOptions{After: "another:7"}) {
		if err == nil || !strings.Contains(err.Error(), string(wire.CodeChangesGone)) {
			t.Errorf("the cursor of another cluster: %v", err)
		}
	}
}

func TestMirror(t *testing.T) {
	c := checked[*client.Client](t)(client.New([]string{clienttest.New(t).URL}))
	defer c.Close()
	ctx, cancel := context.WithCancel(t.Context())
	result := checked[wire.Result](t)
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "rack"}))
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "host", Parent: "rack"}))
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "other"}))

	m := client.NewMirror(c, "rack")
	ended := make(chan error)
	go func() { ended <- m.Run(ctx) }()
	holds := func(index uint64, want ...string) {
		t.Helper()
		waiting, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		if err := m.Wait(waiting, index); err != nil {
			t.Fatalf("waiting for %d at %d: %v", index, m.Index(), err)
		}
		var names []string
		for _, p := range m.Providers() {
			names = append(names, p.Name)
		}
		if !slices.Equal(names, want) {
			t.Errorf("at %d: %v, want %v", index, names, want)
		}
	}
	holds(3, "host", "rack")
	r := result(c.PutInventories(ctx, "host", map[string]wire.Inventory{"VCPU": {Total: 8}}))
	holds(r.Index, "host", "rack")
	if p, ok := m.Provider("host"); !ok || p.Inventories["VCPU"].Total != 8 {
		t.Errorf("Provider(host) = %+v, %t; want a provider with 8 VCPU", p, ok)
	}
	// A subtree that moves in is added completely, and removed completely when it
	// moves out.
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: "leaf", Parent: "other"}))
	holds(result(c.MoveProvider(ctx, "other", "host")).Index, "host", "leaf", "other", "rack")
	holds(result(c.MoveProvider(ctx, "other", "")).Index, "host", "rack")
	holds(result(c.RemoveProvider(ctx, "host")).Index, "rack")
	cancel()
	if err := <-ended; err == nil {
		t.Error("it ended without an error")
	}
}

// quietNode is an idle node that only reports its progress every three seconds.
type quietNode struct{ asked atomic.Int64 }

func (n *quietNode) RoundTrip(r *http.Request) (*http.Response, error) {
	n.asked.Add(1)
	body, marks := io.Pipe()
	go func() {
		for r.Context().Err() == nil {
			if _, err := io.WriteString(marks, `{"cursor":"c:1"}`+"\n"); err != nil {
				return
			}
			select {
			case <-r.Context().Done():
			case <-time.After(3 * time.Second):
			}
		}
		marks.CloseWithError(r.Context().Err())
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: body, Request: r}, nil
}

// A short attempt timeout does not end an idle watch.
func TestIdleWatchStaysConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &quietNode{}
		c := checked[*client.Client](t)(client.New([]string{"http://node.test"},
			client.WithHTTPClient(&http.Client{Transport: n}), client.WithAttemptTimeout(time.Second), client.WithTimeout(10*time.Second)))
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute-time.Second) // between two marks
		defer cancel()
		marks := 0
		for _, err := range c.Watch(ctx, client.WatchOptions{}) {
			if err == nil {
				marks++
			}
		}
		if n.asked.Load() != 1 || marks != 20 {
			t.Errorf("%d connections for %d marks", n.asked.Load(), marks)
		}
	})
}
