package cli

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

func TestStatusFilters(t *testing.T) {
	n := gpuFarm(t)
	for args, hosts := range map[string]string{
		"--user bob":       "host-3",
		"--free rack-1":    "host-2",
		"host-4 host-[12]": "host-1 host-2 host-4",
		"--limit 1":        "host-1",
	} {
		var status wire.Status
		if err := json.Unmarshal([]byte(succeed(t, n, strings.Fields("status -o json "+args)...)), &status); err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, h := range status.Hosts {
			names = append(names, h.Name)
		}
		if got := strings.Join(names, " "); got != hosts {
			t.Errorf("status %s shows %s, want %s", args, got, hosts)
		}
	}
	fails(t, n, cmdutil.ExitUsage, "status", "--free", "--mine")
	if errs := fails(t, n, cmdutil.ExitRejected, "status", "host-["); !strings.Contains(errs, "not a valid pattern") {
		t.Error(errs)
	}
	n.LoseLeader()
	if out := succeed(t, n, "status"); !strings.Contains(out, "train-7") || !strings.Contains(out, "may be out of date") {
		t.Errorf("without a leader:\n%s", out)
	}
}

// queueNode is a node with a fixed queue.
type queueNode struct {
	*storetest.Node
	canceledAll atomic.Bool
	canceled    atomic.Int64
}

func (n *queueNode) Live(_ context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error) {
	queue := []cluster.QueueItem{{ID: "a1", User: "ida", Name: "twin"}, {ID: "a2", Name: "twin"}, {ID: "a3", Name: "only"}}
	if req.CancelAll != nil {
		n.canceledAll.Store(true)
		return cluster.LiveResponse{}, nil // as an older leader does
	}
	if req.Cancel != nil {
		n.canceled.Add(1)
	}
	return cluster.LiveResponse{Queue: queue, Waiting: len(queue), Canceled: &queue[0]}, nil
}

func TestReleaseCancelsWaitingClaims(t *testing.T) {
	node := &queueNode{Node: storetest.New()}
	server := httptest.NewServer(api.New(node, api.Config{}))
	defer server.Close()
	n := &clienttest.Store{URL: server.URL}
	succeed(t, n, "claim", "release", "a1", "--dry-run")
	fails(t, n, cmdutil.ExitUsage, "claim", "release", "twin")
	fails(t, n, cmdutil.ExitUsage, "claim", "release", "a1", "unknown")
	fails(t, n, cmdutil.ExitRejected, "claim", "release", "unknown")
	if got := node.canceled.Load(); got != 0 {
		t.Errorf("%d claims were canceled by mistake", got)
	}
	if out := succeed(t, n, "claim", "release", "a1", "only"); node.canceled.Load() != 2 || !strings.Contains(out, "canceled the waiting claim a1 of ida") {
		t.Errorf("%d claims were canceled:\n%s", node.canceled.Load(), out)
	}
}

func TestReleaseCancelsJobsThatAreNotListed(t *testing.T) {
	node := &queueNode{Node: storetest.New()}
	server := httptest.NewServer(api.New(node, api.Config{}))
	defer server.Close()
	n := &clienttest.Store{URL: server.URL}
	fails(t, n, cmdutil.ExitRejected, "claim", "release", "53999fda", "--dry-run")
	if out := succeed(t, n, "claim", "release", "53999fda"); node.canceled.Load() != 1 || !strings.Contains(out, "of ida") {
		t.Errorf("got %d cancellations and %q, want one, of ida's claim", node.canceled.Load(), out)
	}
	succeed(t, n, "claim", "release", "--user", "ida", "--dry-run")
	if node.canceledAll.Load() {
		t.Error("a dry run has canceled all of ida's claims")
	}
	succeed(t, n, "claim", "release", "--user", "ida")
	if !node.canceledAll.Load() {
		t.Error("--user has canceled only the listed claims, want all")
	}
}

// Without authentication, a person's claims are known by their login name.
func TestReleaseMineWithoutAuthentication(t *testing.T) {
	n, _ := withGPUs(t)
	for _, flags := range []string{"--name mine --for 1h", "--name endless", "--name other --for 1h --user admin"} {
		succeed(t, n, strings.Fields("claim new --find VCPU=1 "+flags)...)
	}
	if out := succeed(t, n, "claim", "release", "--mine"); !strings.Contains(out, "released 1 claim") {
		t.Errorf("got %q, want one claim released", out)
	}
	if out := succeed(t, n, "claim", "list"); strings.Contains(out, "mine") || claims(t, n) != 2 {
		t.Errorf("want only the claims endless and other:\n%s", out)
	}
}
