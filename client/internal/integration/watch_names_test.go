package integration

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

// line forwards requests, and can cut watches.
type line struct {
	next http.RoundTripper

	mu    sync.Mutex
	cut   bool // no watch comes through
	gone  bool // the next watch fails with changes_gone
	lines []io.Closer
}

func (l *line) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/v1/watch" {
		return l.next.RoundTrip(r)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cut {
		return nil, errors.New("the line is cut")
	}
	if l.gone {
		l.gone = false
		return &http.Response{
			StatusCode: http.StatusGone, Header: http.Header{"Content-Type": {"application/json"}}, Request: r,
			Body: io.NopCloser(strings.NewReader(`{"error":{"kind":"rejected","code":"changes_gone","message":"list again"}}`)),
		}, nil
	}
	answer, err := l.next.RoundTrip(r)
	if err == nil {
		l.lines = append(l.lines, answer.Body)
	}
	return answer, err
}

// lose cuts all watches, calls do, and lets them reconnect.
func (l *line) lose(gone bool, do func()) {
	l.mu.Lock()
	l.cut, l.gone = true, gone
	for _, line := range l.lines {
		line.Close()
	}
	l.lines = nil
	l.mu.Unlock()
	do()
	l.mu.Lock()
	l.cut = false
	l.mu.Unlock()
}

// A mirror follows its provider, and a watch its consumer, even if these were renamed
// or removed while the connection was down.
func TestWatchOutlivesNames(t *testing.T) {
	for _, gone := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			store := clienttest.InMemory()
			l := &line{next: store}
			c := checked[*client.Client](t)(client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: l})))
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			result := checked[wire.Result](t)
			result(c.CreateProvider(ctx, wire.CreateProvider{Name: "rack"}))
			result(c.CreateProvider(ctx, wire.CreateProvider{Name: "host", Parent: "rack"}))
			m := client.NewMirror(c, "rack")
			ended := make(chan error, 1)
			go func() { ended <- m.Run(ctx) }()
			holds := func(index uint64, want ...string) {
				t.Helper()
				waited := make(chan error, 1)
				go func() { waited <- m.Wait(ctx, index) }()
				select {
				case err := <-waited:
					if err != nil {
						t.Fatalf("waiting for %d at %d: %v", index, m.Index(), err)
					}
				case err := <-ended:
					t.Fatalf("changes gone: %t: the copy ended: %v", gone, err)
				}
				var names []string
				for _, p := range m.Providers() {
					names = append(names, p.Name)
				}
				if !slices.Equal(names, want) {
					t.Errorf("changes gone: %t: at %d: %v, want %v", gone, index, names, want)
				}
			}
			holds(2, "host", "rack")
			var last wire.Result
			l.lose(gone, func() { last = result(c.RenameProvider(ctx, "rack", "row")) })
			holds(last.Index, "host", "row")
			l.lose(gone, func() { last = result(c.RemoveSubtree(ctx, "row")) })
			holds(last.Index)
			last = result(c.CreateProvider(ctx, wire.CreateProvider{Name: "row"}))
			holds(last.Index)
		})
	}
}

func TestWatchFollowsConsumerThatLosesItsName(t *testing.T) {
	inMirrorTest(t, func(t *mirrorTest) {
		from := t.txn(claimOn(job1, "p", "a"), claimOn(job2, "p", "a"), nameConsumer(job1, "train"))
		t.txn(claimOn(job1, "p", "b"))
		options := client.WatchOptions{After: strconv.FormatUint(from, 10), Consumer: "train"}
		var want uint64
		for e, err := range t.reader.Watch(within(t, time.Minute), options) {
			ok(t, err)
			if e.Change == nil {
				continue
			}
			if want == 0 {
				t.txn(nameConsumer(job1, "old"), nameConsumer(job2, "train"))
				t.reconnect(nil)
				synctest.Wait() // the watch must reconnect to see the next change
				want = t.txn(claimOn(job1, "p", "a"))
			}
			if e.Change.Index == want {
				return
			}
		}
		t.Errorf("the watch ended, want the change %d", want)
	})
}

func nameConsumer(consumer, name string) wire.Op {
	return wire.Op{NameConsumer: &wire.NameConsumer{Consumer: consumer, Name: name}}
}

func TestMirrorFindsSwappedNames(t *testing.T) {
	inMirrorTest(t, func(t *mirrorTest) {
		t.txn(claimOn(job1, "p", "a"), claimOn(job2, "p", "a"), nameConsumer(job1, "x"), nameConsumer(job2, "y"))
		m := t.start(t.Context(), client.MirrorOptions{Consumers: true})
		t.wait(m, t.txn(nameConsumer(job1, "z"), nameConsumer(job2, "x"), nameConsumer(job1, "y")))
		for name, want := range map[string]string{"x": job2, "y": job1, "z": ""} {
			if got, _ := m.Consumer(name); got.UUID != want {
				t.Errorf("got the consumer %q for the name %s, want %q", got.UUID, name, want)
			}
		}
	})
}

// Wait returns the error that ended Run.
func TestMirrorWaitReturnsRunError(t *testing.T) {
	c := checked[*client.Client](t)(client.New([]string{clienttest.New(t).URL}))
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	m := client.NewMirror(c, "nowhere")
	go func() { _ = m.Run(ctx) }()
	if err := m.Wait(ctx, 0); client.CodeOf(err) != wire.CodeProviderNotFound {
		t.Errorf("Wait() = %v; want %s", err, wire.CodeProviderNotFound)
	}
}

// A name may look like the UUID of what is followed.
func TestMirrorOfAUUIDThatIsAlsoAName(t *testing.T) {
	c := checked[*client.Client](t)(client.New([]string{clienttest.New(t).URL}))
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	const rack = "0190b3a4-0000-7000-8000-000000000001"
	result := checked[wire.Result](t)
	result(c.CreateProvider(ctx, wire.CreateProvider{UUID: rack, Name: "rack"}))
	result(c.CreateProvider(ctx, wire.CreateProvider{Name: rack, Parent: "rack"}))
	m := client.NewMirror(c, rack)
	go func() { _ = m.Run(ctx) }()
	if err := m.Wait(ctx, 0); err != nil {
		t.Fatal(err)
	}
	r := result(c.PutInventories(ctx, "rack", map[string]wire.Inventory{"VCPU": {Total: 8}}))
	if err := m.Wait(ctx, r.Index); err != nil {
		t.Fatal(err)
	}
	if p, ok := m.Provider("rack"); !ok || p.Inventories["VCPU"].Total != 8 {
		t.Errorf("Provider(rack) = %+v, %t; want a provider with 8 VCPU", p, ok)
	}
}
