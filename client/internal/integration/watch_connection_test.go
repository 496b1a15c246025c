package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
)

// scriptedNodes serves the watches of each host with a function that writes the stream.
// Other hosts refuse the connection.
type scriptedNodes map[string]func(ctx context.Context, stream io.Writer)

func (n scriptedNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	serve := n[r.URL.Hostname()]
	if serve == nil {
		return nil, errors.New("connection refused")
	}
	body, stream := io.Pipe()
	go func() {
		serve(r.Context(), stream)
		stream.CloseWithError(r.Context().Err())
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: body, Request: r}, nil
}

func TestWatchReportsConnection(t *testing.T) {
	mark := func(stream io.Writer) { _, _ = io.WriteString(stream, `{"cursor":"c:1"}`+"\n") }
	healthy := func(ctx context.Context, stream io.Writer) {
		for mark(stream); pause(ctx, 3*time.Second); {
			mark(stream)
		}
	}
	silent := func(ctx context.Context, stream io.Writer) {
		mark(stream)
		<-ctx.Done()
	}
	closing := scriptedNodes{}
	closing["a.test"] = func(ctx context.Context, stream io.Writer) { // as a node without a leader does
		delete(closing, "a.test")
		mark(stream)
		pause(ctx, 5*time.Second)
	}
	for _, c := range []struct {
		name    string
		nodes   scriptedNodes
		perStep time.Duration // what the caller spends on each event
		want    []string
	}{
		{"healthy", scriptedNodes{"a.test": healthy}, 0, []string{"0s up"}},
		{"slow caller", scriptedNodes{"a.test": healthy}, 8 * time.Second, []string{"0s up"}},
		{"silent node", scriptedNodes{"a.test": silent, "b.test": healthy}, 0, []string{"0s up", "6s down", "6s up"}},
		{"closed stream", closing, 0, []string{"0s up", "5s down", "35s down"}},
		{"no node", scriptedNodes{}, 0, []string{"30s down"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := connect(t, []string{"http://a.test", "http://b.test"}, client.WithHTTPClient(&http.Client{Transport: c.nodes}))
				var got []string
				start := time.Now()
				report := func(err error) {
					state := "up"
					if err != nil {
						state = "down"
					}
					if err != nil && !client.IsNotApplied(err) {
						t.Errorf("got %v, want an error of kind not applied", err)
					}
					got = append(got, fmt.Sprint(time.Since(start).Truncate(time.Second), " ", state))
				}
				for _, err := range conn.Watch(within(t, 50*time.Second), client.WatchOptions{OnConnection: report}) {
					if err != nil && !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("the watch ended with %v, want the deadline", err)
					}
					time.Sleep(c.perStep)
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}
