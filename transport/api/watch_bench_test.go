package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// counter reads a watch and counts what it receives.
type counter struct {
	header http.Header
	chunks *atomic.Int64
}

func (c counter) Header() http.Header { return c.header }
func (counter) WriteHeader(int)       {}
func (counter) Flush()                {}
func (c counter) Write(b []byte) (int, error) {
	c.chunks.Add(1)
	return len(b), nil
}

// BenchmarkWatch measures a claim and its delivery on a node with 1,000 watches.
func BenchmarkWatch(b *testing.B) {
	const n = 1000
	host := func(i int) tree.UUID { return tree.UUID{1, byte(i >> 8), byte(i)} }
	for _, c := range []struct {
		name  string
		query func(i int) string
		resp  int64
	}{
		{"none", nil, 0},
		{"another", func(int) string { return "project=nobody" }, 0},
		{"project", func(i int) string { return fmt.Sprintf("project=p%d", i) }, 1},
		{"host", func(i int) string { return "below=" + host(i).String() }, 1},
		{"everything", func(int) string { return "" }, n},
	} {
		b.Run(c.name, func(b *testing.B) {
			node := newNode()
			s := newServer(node, Config{Ending: make(chan struct{})})
			propose := func(i int, ops ...tree.Op) {
				r, err := node.Propose(b.Context(), fsm.Command{RequestID: requestID(uint32(i)), Txn: tree.Txn{Ops: ops}}) //nolint:gosec // small
				if err != nil || r.Refused != nil {
					b.Fatalf("Propose() = rejection %v, error %v; want neither", r.Refused, err)
				}
			}
			for i := range n {
				propose(i, tree.CreateProvider{UUID: host(i), Name: fmt.Sprintf("host-%d", i)},
					tree.PutInventories{Provider: tree.Ref{UUID: host(i)}, Inventories: []tree.InventoryOf{{Class: "VCPU", Total: 1 << 30, MinUnit: 1, MaxUnit: 1 << 30, StepSize: 1, Ratio: tree.One}}})
			}
			ctx, leave := context.WithCancel(b.Context())
			defer leave()
			var chunks atomic.Int64
			until := func(n int64) {
				for chunks.Load() < n {
					runtime.Gosched()
				}
			}
			if c.query != nil {
				for i := range n {
					go s.ServeHTTP(counter{http.Header{}, &chunks}, httptest.NewRequest("GET", "/v1/watch?"+c.query(i), nil).WithContext(ctx))
				}
				until(n) // each had its first mark
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				before := chunks.Load()
				propose(n+i, tree.Claim{Consumers: []tree.ConsumerClaim{{
					Consumer: tree.UUID{2, byte(i >> 16), byte(i >> 8), byte(i)}, Project: fmt.Sprintf("p%d", i%n), User: "u",
					Allocations: []tree.AllocationOf{{Provider: tree.Ref{UUID: host(i % n)}, Class: "VCPU", Amount: 1}},
				}}})
				until(before + c.resp)
			}
		})
	}
}
