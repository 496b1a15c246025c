package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// moveTest has a host with CPUs and four VGPUs, and a pool of disk. Consumers 1 and 2 use all three classes, and
// consumer 3 has no VGPU.
type moveTest struct {
	*testing.T
	node  *fakeNode
	c     *client.Client
	calls int // of move
}

func vgpus(total int64) map[string]wire.Inventory {
	return map[string]wire.Inventory{"VGPU": {Total: total}}
}

func newMoveTest(t *testing.T) *moveTest {
	t.Helper()
	cluster, c := start(t, 1)
	m := &moveTest{T: t, node: cluster.nodes[0], c: c}
	must(c.Populate(t.Context(),
		wire.PopulateProvider{Name: "host", Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}, "VGPU": {Total: 4}}},
		wire.PopulateProvider{Name: "pool", Inventories: map[string]wire.Inventory{"DISK_GB": {Total: 100}}}))(t)
	m.claim(1, map[string]int64{"VCPU": 1, "VGPU": 1})
	m.claim(2, map[string]int64{"VCPU": 1, "VGPU": 1})
	m.claim(3, map[string]int64{"VCPU": 1})
	return m
}

func (t *moveTest) claim(n int, onHost map[string]int64) {
	must(t.c.Claim(t.Context(), wire.ConsumerClaim{UUID: consumerOf(n), Project: "p", User: "u", Allocations: []wire.Allocation{
		{Provider: "host", Resources: onHost}, {Provider: "pool", Resources: map[string]int64{"DISK_GB": 10}},
	}}))(t)
}

// splitVGPUs moves the host's VGPUs to two children.
func splitVGPUs(tree *client.Tree) error {
	return errors.Join(
		errorOf(tree.NewChild("gpu0", "host")), tree.SetInventory("gpu0", vgpus(2)),
		errorOf(tree.NewChild("gpu1", "host")), tree.SetInventory("gpu1", vgpus(2)),
		tree.RemoveInventory("host", "VGPU"))
}

// move gives the VGPUs of the consumers to the children in turn.
func (t *moveTest) move(_ *client.Tree, consumers []client.Consumer) error {
	t.calls++
	for i, c := range consumers {
		for _, a := range c.Allocations {
			if n := a.Resources["VGPU"]; n > 0 {
				a.Resources["VGPU"] = 0
				moved := wire.Allocation{Provider: fmt.Sprint("gpu", i%2), Resources: map[string]int64{"VGPU": n}}
				consumers[i].Allocations = append(consumers[i].Allocations, moved)
			}
		}
	}
	slices.Reverse(consumers) // their order does not matter
	return nil
}

// wantUsed compares the usage of all inventories.
func (t *moveTest) wantUsed(want string) {
	t.Helper()
	var used []string
	for p, err := range t.c.Providers(t.Context(), client.ProviderFilter{}) {
		ok(t, err)
		for class, i := range p.Inventories {
			used = append(used, fmt.Sprintf("%s:%s=%d", p.Name, class, i.Used))
		}
	}
	slices.Sort(used)
	if got := strings.Join(used, " "); got != want {
		t.Errorf("got the usage %s, want %s", got, want)
	}
}

const (
	usedBeforeMove = "host:VCPU=3 host:VGPU=2 pool:DISK_GB=30"
	usedAfterMove  = "gpu0:VGPU=1 gpu1:VGPU=1 host:VCPU=3 pool:DISK_GB=30"
)

// holdFirst makes the first consumer's claim again, with a hold and the name "vm". Only a new claim can get a lease.
func (t *moveTest) holdFirst(hold wire.HoldConsumer) {
	first := must(t.c.Consumer(t.Context(), consumerOf(1)))(t)
	hold.Consumer = first.UUID
	must(t.c.Release(t.Context(), first.UUID))(t)
	must(t.c.Txn(t.Context(), wire.Txn{Ops: []wire.Op{
		{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: first.UUID, Project: "p", User: "u", Allocations: first.Allocations}}}},
		{Hold: &hold},
		{NameConsumer: &wire.NameConsumer{Consumer: first.UUID, Name: "vm"}},
	}}))(t)
}

func TestMoveClaimsSparesRunningJobs(t *testing.T) {
	m := newMoveTest(t)
	m.holdFirst(wire.HoldConsumer{LeaseSeconds: 300})
	wantError(t, errorOf(m.c.EditTree(t.Context(), "host", splitVGPUs, client.MoveClaims(m.move))), wire.Rejected, wire.CodeInventoryInUse)
	m.wantUsed(usedBeforeMove)
}

func TestMoveClaims(t *testing.T) {
	m := newMoveTest(t)
	m.holdFirst(wire.HoldConsumer{ForSeconds: 3600})
	before := must(m.c.Consumer(t.Context(), "vm"))(t)
	tree := must(m.c.LoadTree(t.Context(), "host"))(t)
	ok(t, splitVGPUs(tree))
	wantError(t, errorOf(tree.Commit(t.Context())), wire.Rejected, wire.CodeInventoryInUse)
	must(tree.Commit(client.WithDryRun(t.Context()), client.MoveClaims(m.move)))(t)
	m.wantUsed(usedBeforeMove)

	revision := m.node.Node.View().Tree.Revision()
	if got := must(tree.Commit(t.Context(), client.MoveClaims(m.move)))(t); got.Revision != revision+1 || len(got.Consumers) != 2 {
		t.Errorf("got %+v, want revision %d and two changed consumers", got, revision+1)
	}
	m.wantUsed(usedAfterMove)
	after := must(m.c.Consumer(t.Context(), "vm"))(t)
	if after.Project != "p" || after.User != "u" {
		t.Errorf("got project %q and user %q, want p and u", after.Project, after.User)
	}
	if after.Fence != before.Fence {
		t.Errorf("got fence %v, want %v", after.Fence, before.Fence)
	}
	if after.Until == nil || !after.Until.Equal(*before.Until) {
		t.Errorf("got end %v, want %v", after.Until, before.Until)
	}

	// The Tree has the new generations, and moves claims from a provider whose name another one takes.
	ok(t, errors.Join(tree.Remove("gpu0"), errorOf(tree.NewChild("gpu0", "host")), tree.SetInventory("gpu0", vgpus(1))))
	must(tree.Commit(t.Context(), client.MoveClaims(m.move)))(t)
	m.wantUsed(usedAfterMove)
}

func TestMoveClaimsFromAShrinkingInventory(t *testing.T) {
	m := newMoveTest(t)
	edit := func(tree *client.Tree) error {
		return errors.Join(splitVGPUs(tree), tree.PutInventory("host", vgpus(1)))
	}
	moveFirst := func(tree *client.Tree, consumers []client.Consumer) error { return m.move(tree, consumers[:1]) }
	if got := must(m.c.EditTree(t.Context(), "host", edit, client.MoveClaims(moveFirst), client.IgnoreClaims()))(t); len(got.Consumers) != 1 {
		t.Errorf("got the changed consumers %+v, want one", got.Consumers)
	}
	m.wantUsed("gpu0:VGPU=1 gpu1:VGPU=0 host:VCPU=3 host:VGPU=1 pool:DISK_GB=30")
}

func TestMoveClaimsBesideOtherWrites(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*moveTest)
		conflicts bool // even with IgnoreClaims
		want      string
	}{
		"a release": {
			func(t *moveTest) { must(t.c.Release(t.Context(), consumerOf(1)))(t) },
			true, "gpu0:VGPU=1 gpu1:VGPU=0 host:VCPU=2 pool:DISK_GB=20",
		},
		"a resize": {
			func(t *moveTest) { t.claim(1, map[string]int64{"VCPU": 4, "VGPU": 1}) },
			true, "gpu0:VGPU=1 gpu1:VGPU=1 host:VCPU=6 pool:DISK_GB=30",
		},
		"a new VGPU": {
			func(t *moveTest) { t.claim(4, map[string]int64{"VGPU": 1}) },
			true, "gpu0:VGPU=2 gpu1:VGPU=1 host:VCPU=3 pool:DISK_GB=40",
		},
		"a new CPU": {
			func(t *moveTest) { t.claim(4, map[string]int64{"VCPU": 1}) },
			false, "gpu0:VGPU=1 gpu1:VGPU=1 host:VCPU=4 pool:DISK_GB=40",
		},
		"a new class": {
			func(t *moveTest) {
				must(t.c.PutInventories(t.Context(), "host", map[string]wire.Inventory{"PCPU": {Total: 1}}))(t)
			},
			false, "gpu0:VGPU=1 gpu1:VGPU=1 host:PCPU=0 host:VCPU=3 pool:DISK_GB=30",
		},
	} {
		for _, ignoreClaims := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, IgnoreClaims %t", name, ignoreClaims), func(t *testing.T) {
				m := newMoveTest(t)
				opts := []client.CommitOption{client.MoveClaims(func(tree *client.Tree, consumers []client.Consumer) error {
					if m.calls == 0 {
						c.meanwhile(m)
					}
					return m.move(tree, consumers)
				})}
				wantCalls := 2
				if ignoreClaims {
					opts = append(opts, client.IgnoreClaims())
				}
				if ignoreClaims && !c.conflicts {
					wantCalls = 1
				}
				must(m.c.EditTree(t.Context(), "host", splitVGPUs, opts...))(t)
				m.wantUsed(c.want)
				if m.calls != wantCalls {
					t.Errorf("got %d calls of move, want %d", m.calls, wantCalls)
				}
			})
		}
	}
}

func TestMoveClaimsFailsAsAWhole(t *testing.T) {
	errOwn := errors.New("no room on any child")
	replace := func(allocations ...wire.Allocation) func(*client.Tree, []client.Consumer) error {
		return func(_ *client.Tree, consumers []client.Consumer) error {
			for i := range consumers {
				consumers[i].Allocations = allocations
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		move func(*client.Tree, []client.Consumer) error
		want error
	}{
		"its own error":  {func(*client.Tree, []client.Consumer) error { return errOwn }, errOwn},
		"a claim stays":  {func(*client.Tree, []client.Consumer) error { return nil }, client.ErrInUse},
		"a child's full": {replace(wire.Allocation{Provider: "gpu0", Resources: map[string]int64{"VGPU": 2}}), client.ErrCapacityExceeded},
		"nothing's left": {replace(wire.Allocation{Provider: "gpu0"}), client.ErrInvalid},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMoveTest(t)
			if _, err := m.c.EditTree(t.Context(), "host", splitVGPUs, client.MoveClaims(c.move)); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
			m.wantUsed(usedBeforeMove)
		})
	}
}

func TestMoveClaimsAfterAnUnknownOutcome(t *testing.T) {
	m := newMoveTest(t)
	tree := must(m.c.LoadTree(t.Context(), "host"))(t)
	ok(t, splitVGPUs(tree))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.node.failAlways(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			store.ServeHTTP(w, r)
			return
		}
		defer cancel()
		lost(store, w, r)
	})
	wantError(t, errorOf(tree.Commit(ctx, client.MoveClaims(m.move))), wire.Unknown, wire.CodeOutcomeUnknown)
	m.node.failAlways(nil)
	if got := must(tree.Commit(t.Context(), client.MoveClaims(m.move)))(t); !got.Replayed || m.calls != 1 {
		t.Errorf("got %+v after %d calls of move, want the first result after one call", got, m.calls)
	}
	m.wantUsed(usedAfterMove)
}
