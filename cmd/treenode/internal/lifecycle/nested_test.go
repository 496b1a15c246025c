package lifecycle

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// A nested job waits for another job's GPU, which is then out of service for a minute.
func TestNestedJobOutlastsCordon(t *testing.T) {
	for name, fault := range map[string]func(*box){
		"nothing":       func(*box) {},
		"cordoned GPU":  func(b *box) { b.must(b.admin.Cordon(b.t.Context(), "gpu-1", "repair")) },
		"cordoned host": func(b *box) { b.must(b.admin.Cordon(b.t.Context(), hostUUID, "repair")) },
		"uncordon between two dry runs": func(b *box) {
			b.must(b.admin.Cordon(b.t.Context(), "gpu-1", "repair"))
			var n atomic.Int32
			b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.RawQuery, wire.ParamDryRun) && n.Add(1) == 3 {
					b.must(b.admin.Uncordon(b.t.Context(), "gpu-1"))
				}
				store.ServeHTTP(w, r)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				b.start(named("outer")).awaitState(Running)
				b.must(b.admin.AddTraits(t.Context(), hostUUID, []string{"COMPUTE_NODE"}))
				b.must(b.admin.CreateProvider(t.Context(), wire.CreateProvider{Name: "gpu-1", Parent: hostUUID}))
				b.must(b.admin.SetInventories(t.Context(), "gpu-1", map[string]wire.Inventory{gpu.Class: {Total: 1}}))
				b.must(b.admin.ClaimFound(t.Context(), oneGPU()))
				j := b.start(func(s *Spec) {
					s.Outer = []string{b.consumer("outer")}
					s.Request.Question.InOne, s.Request.Question.GPUs = "machine", &wire.GPUs{}
				}).awaitState(Waiting)
				time.Sleep(20 * time.Second)
				fault(b)
				time.Sleep(time.Minute)
				select {
				case <-j.done:
					t.Errorf("the job has ended with %v, want it to wait", j.err)
				default:
				}
			})
		})
	}
}
