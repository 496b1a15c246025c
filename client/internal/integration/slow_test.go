package integration

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

// A node becomes slow. Its calls keep waiting, are not sent again, and end with their
// context.
func TestNodeBecomesSlow(t *testing.T) {
	for name, callers := range map[string]int{"one": 1, "one, by TLS": 1, "many": 48} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Hour) }) // let the idle workers of batches exit
				var slow atomic.Bool
				var came atomic.Int64
				var given atomic.Pointer[context.CancelFunc] // called when a request arrives
				then := api.New(storetest.New(), api.Config{})
				server, transport := newSimulatedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if slow.Load() {
						came.Add(1)
						if end := given.Load(); end != nil {
							(*end)()
						}
						time.Sleep(hedgeDelay + hedgeDelay/5) // the node's latency
					}
					then.ServeHTTP(w, r)
				}))
				if name == "one, by TLS" {
					server.StartTLS()
					transport.TLSClientConfig = trusting(server)
				} else {
					server.Start()
				}
				c := connect(t, []string{server.URL}, client.WithHTTPClient(&http.Client{Transport: transport}), client.WithBatching(true))
				create := func(ctx context.Context, name string) []error {
					return all(callers, func(i int) error {
						_, err := c.CreateProvider(ctx, root(name+strconv.Itoa(i)))
						return err
					})
				}
				for _, err := range create(t.Context(), "soon") {
					ok(t, err)
				}
				slow.Store(true)
				for _, err := range create(t.Context(), "late") {
					ok(t, err)
				}
				if n := came.Load(); n > int64(callers) || callers == 1 && n != 1 {
					t.Errorf("%d calls made %d requests", callers, n)
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				given.Store(&cancel)
				unknown := 0
				for _, err := range create(ctx, "never") {
					e, _ := errors.AsType[*client.Error](err)
					switch {
					case e == nil:
						t.Errorf("%v is not an *Error", err)
					case e.Kind == wire.Unknown:
						unknown++
					case callers == 1 || e.Kind != wire.NotApplied: // a queued call may not have been sent
						t.Errorf("error %v has kind %s; want an unknown outcome, or not applied if the call was queued", err, e.Kind)
					}
				}
				if unknown == 0 {
					t.Error("no call ended as unknown")
				}
			})
		})
	}
}
