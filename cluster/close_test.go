package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
)

// If a node closes while committed entries are queued for a busy state machine, Raft never completes
// their futures. The callers must still return, and simulate checks that no goroutine leaks.
func TestCloseCompletesPendingProposals(t *testing.T) {
	for name, last := range map[string]func(context.Context, *testNode) error{
		"a checkpoint": func(ctx context.Context, n *testNode) error { _, err := n.Checkpoint(ctx); return err },
		"a removal":    func(ctx context.Context, n *testNode) error { return n.RemoveMember(ctx, "n2") },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) { testCloseCompletes(t, last) })
		})
	}
}

func testCloseCompletes(t *testing.T, last func(context.Context, *testNode) error) {
	reached, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	nodes := newNodes(t, 2, func(c *cluster.Config) {
		c.CheckpointInterval = -1
		if c.NodeID == "n2" {
			c.NonVoter = true
			return
		}
		c.StepHook = func(int, string) error {
			once.Do(func() { close(reached) })
			<-release
			return nil
		}
	})
	node, other := nodes[0], nodes[1]
	node.config.Join, node.config.BootstrapExpect, other.config.BootstrapExpect = nil, 1, 0
	for _, n := range nodes {
		n.open()
		n.awaitReady()
	}
	if err := other.Close(); err != nil {
		t.Fatal(err)
	}
	// Far longer than this test waits.
	ctx, cancel := context.WithTimeout(context.Background(), 10*waitTimeout)
	defer cancel()
	const queued = 24
	answers := make(chan error, queued+3)
	propose := func(name string) {
		_, err := node.Propose(ctx, command(t, tree.CreateProvider{UUID: newID(t), Name: name}))
		answers <- err
	}
	go propose("held")
	<-reached
	// Propose one at a time, so that each has its own entry in Raft's queue.
	commit := func(call func()) {
		committed := node.Status().Commit
		go call()
		await(t, "the entry is committed", func(context.Context) error {
			if now := node.Status().Commit; now == committed {
				return fmt.Errorf("committed up to %d", now)
			}
			return nil
		})
	}
	commit(func() { propose("behind") })
	for range queued {
		commit(func() { answers <- node.ApplyEntry() })
	}
	commit(func() {
		_ = last(ctx, node) // the result depends on timing
		answers <- nil
	})
	closed := make(chan error, 1)
	go func() { closed <- node.Close() }()
	await(t, "Raft shuts down", func(context.Context) error {
		if s := node.Status().State; s != "shutdown" {
			return errors.New(s)
		}
		return nil
	})
	close(release)
	late := time.After(waitTimeout)
	for i := range cap(answers) {
		select {
		case err := <-answers:
			// The state machine may have applied some of them.
			if e, ok := errors.AsType[*cluster.Error](err); ok && e.Code != cluster.CodeOutcomeUnknown {
				t.Errorf("answered with %v, want %s", err, cluster.CodeOutcomeUnknown)
			}
		case <-late:
			t.Fatalf("%d of %d callers wait for ever", cap(answers)-i, cap(answers))
		}
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}
