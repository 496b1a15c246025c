package status

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/internal/treetime"
)

func TestIdleClaims(t *testing.T) {
	t.Parallel()
	f := newFarm(t)
	f.add("host", "", "", 0, "COMPUTE_NODE")
	f.add("licences", "", "VCPU", 4, machinemark.Sharing)
	now := start + tree.Time(3*time.Hour/time.Microsecond)
	var samples []cluster.Sample
	for name, idle := range map[string]uint32{"forgotten": 5 * 3600, "busy": 60, "free": 5 * 3600} {
		f.add(name, "host", "PGPU", 1)
		samples = append(samples, cluster.Sample{Provider: idOf(name), At: now, IdleSeconds: idle})
	}
	f.claim("ann", "forgotten", "PGPU", 1)
	f.claim("bob", "busy", "PGPU", 1)
	for onlyIdle, want := range map[bool]int{false: 3, true: 1} {
		status := Build(f.state, Filter{MaxHosts: 1, Idle: onlyIdle, Samples: samples, Now: now})
		status.Now = treetime.UTC(now)
		AddUsage(status, f.state, samples)
		if gpus := status.Hosts[0].GPUs; len(gpus) != want || onlyIdle && len(status.Pools) > 0 {
			t.Errorf("idle=%v: got %+v and the pools %+v, want %d GPUs", onlyIdle, gpus, status.Pools, want)
		}
		for _, g := range status.Hosts[0].GPUs {
			if since := g.Usage.IdleSince; (since != nil) != (g.Name == "forgotten") || since != nil && !since.Equal(treetime.UTC(start)) {
				t.Errorf("%s is idle since %v; want only the forgotten one, since its claim", g.Name, since)
			}
		}
	}
}
