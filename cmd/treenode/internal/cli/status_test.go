package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/auth"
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
		t.Errorf("got error %q, want \"not a valid pattern\"", errs)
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
		return cluster.LiveResponse{}, nil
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

// projectToken accepts the name of a project as the token of its user ann, and "root" as an administrator's.
type projectToken struct{}

func (projectToken) Authenticate(r *http.Request) (auth.Identity, error) {
	if auth.Token(r) == "root" {
		return auth.Identity{User: "root", Project: "admin", Roles: []string{"admin"}}, nil
	}
	return auth.Identity{User: "ann", Project: auth.Token(r), Roles: []string{"user"}}, nil
}

// projectQueueNode has a waiting claim of ann in each of two projects. Its ID is the project's name.
type projectQueueNode struct {
	*storetest.Node
	canceled, canceledAll atomic.Value // the project
}

func (n *projectQueueNode) Live(_ context.Context, req cluster.LiveRequest) (cluster.LiveResponse, error) {
	switch {
	case req.CancelAll != nil:
		n.canceledAll.Store(req.CancelAll.Project)
		return cluster.LiveResponse{}, nil
	case req.Owner.User == "bob":
		return cluster.LiveResponse{}, nil
	case req.Cancel != nil && req.Cancel.Project != req.Cancel.ID:
		return cluster.LiveResponse{}, errs.New(errs.Forbidden, nil, "the waiting claim belongs to another project")
	case req.Cancel != nil:
		n.canceled.Store(req.Cancel.ID)
		return cluster.LiveResponse{Canceled: &cluster.QueueItem{ID: req.Cancel.ID}}, nil
	}
	queue := []cluster.QueueItem{{ID: "speech", User: "ann", Project: "speech"}}
	if n.canceled.Load() == nil {
		queue = append(queue, cluster.QueueItem{ID: "vision", User: "ann", Project: "vision"})
	}
	return cluster.LiveResponse{Queue: queue, Waiting: len(queue)}, nil
}

func TestReleaseMineWithSameNameInAnotherProject(t *testing.T) {
	node := &projectQueueNode{Node: storetest.New()}
	server := httptest.NewServer(api.New(node, api.Config{Auth: projectToken{}}))
	defer server.Close()
	n := &clienttest.Store{URL: server.URL}
	t.Setenv("TREENODE_TOKEN", "root")
	succeed(t, n, "provider", "create", "box")
	succeed(t, n, "inventory", "set", "box", "VCPU=8")
	for _, project := range []string{"speech", "vision"} {
		succeed(t, n, "claim", "new", "box:VCPU=1", "--for", "1h", "--user", "ann", "--project", project)
	}
	t.Setenv("TREENODE_TOKEN", "vision")
	out, stderr, code := run(t, "", "claim", "release", "--mine", "--endpoint", n.URL)
	if want := "canceled 1 waiting claim and released 1 claim of ann"; !strings.Contains(out, want) {
		t.Errorf("got %q, want %q in it", out, want)
	}
	if want := "belongs to project speech"; code != cmdutil.ExitRejected || !strings.Contains(stderr, want) {
		t.Errorf("got exit code %d and %q, want %d and %q in it", code, stderr, cmdutil.ExitRejected, want)
	}
	if got := node.canceledAll.Load(); got != "vision" {
		t.Errorf("absent jobs were canceled in the project %v, want vision", got)
	}

	t.Setenv("TREENODE_TOKEN", "root")
	succeed(t, n, "claim", "release", "--user", "bob")
	if got, want := node.Requests(), "root: DELETE /v1/queue?user=bob: applied"; !slices.Contains(got, want) {
		t.Errorf("got the audit lines %q, want %q among them", got, want)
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
