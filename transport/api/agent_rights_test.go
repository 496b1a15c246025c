package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// newRackLab returns a lab in which the hosts box and box2 are in one rack.
func newRackLab(t *testing.T) *storedLab {
	t.Helper()
	l := newStoredLab(t)
	l.txn(200, "olga", `{"populate": {"providers": [{"name": "rack"}, {"name": "box2", "parent": "rack"},
		{"name": "box2_gpu0", "parent": "box2", "inventories": {"PGPU": {"total": 1}}}]}}`, `{"move_provider": {"provider": "box", "parent": "rack"}}`)
	return l
}

func (l *storedLab) uuidOf(provider string) tree.UUID {
	p, _ := l.node.View().Tree.Find(tree.ByName(provider))
	return p.UUID()
}

func TestAgentReachesOnlyItsHost(t *testing.T) {
	l := newRackLab(t)
	for route, body := range map[string]string{
		"GET /v1/providers/%s":             "",
		"GET /v1/providers/%s/subtree":     "",
		"GET /v1/providers/%s/allocations": "",
		"GET /v1/consumers?below=%s":       "",
		"PUT /v1/providers/%s/heartbeat":   `{"every_seconds": 10}`,
		"PUT /v1/providers/%s/unclaimed":   `{"uses": []}`,
		"PUT /v1/providers/%s/cordon":      `{"reason": "` + tree.AgentReason + `missing"}`,
	} {
		want := map[string]int{"box": 200, "box_gpu0": 200, "box2": 403, "box2_gpu0": 403, "other": 403, "rack": 403}
		if route == "GET /v1/providers/%s" {
			want["rack"] = 200 // the agent compares it with its --parent
		}
		for provider, status := range want {
			l.want(status, "agent:box", fmt.Sprintf(route, provider), body)
		}
	}
	l.want(403, "agent:box", "GET /v1/consumers", "")
}

func TestAgentListsOtherHostsOnlyByMachineIdentifier(t *testing.T) {
	l := newRackLab(t)
	l.txn(200, "olga", `{"add_resources": {"provider": "box2_gpu0", "resources": {"PGPU": [{"identifier": "gpu:1"}, {"identifier": "note:1"}]}}}`)
	for query, want := range map[string]string{"": "box box_NUMA0 box_gpu0 box_gpu1", "below=box2": "", "device=note:1": "", "device=gpu:1": "box2_gpu0"} {
		var names []string
		for _, p := range decoded[wire.Providers](t, l.want(200, "agent:box", "GET /v1/providers?"+query, "")).Providers {
			names = append(names, p.Name)
		}
		slices.Sort(names)
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%q: got the providers %q, want %q", query, got, want)
		}
	}
}

// A sample that shows another host's GPU as idle would get that GPU's job stopped.
func TestHeartbeatReportsOnlySamplesOfItsHost(t *testing.T) {
	l := newRackLab(t)
	leader := &leaderRecorder{Node: l.node}
	l.s.Node = leader
	var gpus []string
	for i, name := range []string{"box2_gpu0", "box_gpu0", "rack", "missing", "box_gpu1", "other"} {
		id := tree.UUID{1}
		if name != "missing" {
			id = l.uuidOf(name)
		}
		gpus = append(gpus, fmt.Sprintf(`{"provider": %q, "memory_mib": %d, "utilization": 5, "idle_seconds": 60, "watched_seconds": %d}`, id, i, 20*i))
	}
	l.want(200, "agent:box", "PUT /v1/providers/box/heartbeat", `{"every_seconds": 10, "usage": {"gpus": [`+strings.Join(gpus, ", ")+`]}}`)
	leader.want(t, "the heartbeat",
		cluster.Beat{Provider: l.uuidOf("box"), Every: 10},
		cluster.LiveRequest{Report: []cluster.Sample{
			{Provider: l.uuidOf("box_gpu0"), MemoryMiB: 1, Utilization: 5, IdleSeconds: 60, WatchedSeconds: 20},
			{Provider: l.uuidOf("box_gpu1"), MemoryMiB: 4, Utilization: 5, IdleSeconds: 60, WatchedSeconds: 60},
		}})
}

// An agent that is not asked to watch reports no watched time, and then the idle limit never applies.
func TestAgentIsAskedToWatchAnyIdleGPUWithALimit(t *testing.T) {
	l := newStoredLab(t)
	l.s.Node = &leaderRecorder{Node: l.node}
	l.apply(tree.SetUserLimit{User: "ann", Class: tree.IdleClass, Amount: 3600})
	l.txn(200, "ann", claimOp(1, "box_gpu0", oneGPU), holdOp(1, leased))
	l.txn(200, "bob", claimOp(2, "box_gpu1", oneGPU), holdOp(2, leased))
	for _, idle := range [][2]int{{0, 0}, {0, 1}, {1, 0}, {1, 1}} {
		const sample = `{"provider": %q, "memory_mib": 0, "idle_seconds": %d}`
		limited, unlimited := fmt.Sprintf(sample, l.uuidOf("box_gpu0"), idle[0]), fmt.Sprintf(sample, l.uuidOf("box_gpu1"), idle[1])
		for _, gpus := range []string{limited + ", " + unlimited, unlimited + ", " + limited} {
			text := l.want(200, "agent:box", "PUT /v1/providers/box/heartbeat", `{"every_seconds": 10, "usage": {"gpus": [`+gpus+`]}}`)
			if got, want := decoded[wire.HeartbeatAnswer](t, text).Watch, idle[0] > 0; got != want {
				t.Errorf("%s: got watch = %t, want %t", gpus, got, want)
			}
		}
	}
}
