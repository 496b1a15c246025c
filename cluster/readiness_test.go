package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"
)

func awaitCutOff(t *testing.T, n *testNode, want bool) {
	t.Helper()
	await(t, "CutOff to change", func(context.Context) error {
		if n.CutOff() != want {
			return errors.New("it is unchanged")
		}
		return nil
	})
}

// Of the nodes that lose their leader, only the isolated one is cut off, and only until it is back.
func TestCutOffByPartition(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		leader := leaderOf(t, nodes)
		isolate(t, nodes, leader.addr)
		for range 150 {
			time.Sleep(100 * time.Millisecond) // virtual time
			for _, n := range others(nodes, leader) {
				if n.CutOff() {
					t.Fatalf("%s is cut off, want only the isolated node to be", n.config.NodeID)
				}
			}
		}
		awaitCutOff(t, leader, true)
		isolate(t, nodes)
		awaitCutOff(t, leader, false)
	})
}

func TestCutOffByRemoval(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		leader := leaderOf(t, nodes)
		removed := others(nodes, leader)[0]
		if err := leader.RemoveMember(t.Context(), removed.config.NodeID); err != nil {
			t.Fatal(err)
		}
		awaitCutOff(t, removed, true)
	})
}
