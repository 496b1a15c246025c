package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// These tests check when a new leader pauses for the clients of the queue.

func awaitEmptyQueue(t *testing.T, nodes []*testNode) {
	t.Helper()
	for _, n := range nodes {
		await(t, "the log says that the queue is empty", func(context.Context) error {
			if !n.read(cluster.Stale, 0).QueueEmpty() {
				return errors.New(n.config.NodeID + " says that claims may be waiting")
			}
			return nil
		})
	}
}

// wantClaimsPaused makes each kind of claim that must respect the queue, and checks whether they were delayed.
func wantClaimsPaused(t *testing.T, n *testNode, want bool) {
	t.Helper()
	held := n.propose(memberHold(t, "host-0")).Effect.Consumers[0].UUID
	named, amendment := memberHold(t, "host-0"), amendmentOf(t, held, candidates.Amendment{Add: oneVCPU("host-0")})
	found, waiting := memberQuestion(t), vcpuQuestion(t, 1, 1)
	asUser, start := cluster.WithOrigin(t.Context(), plainUser), time.Now()
	var all sync.WaitGroup
	for kind, claim := range map[string]func() (fsm.Result, error){
		"a waiting claim":      func() (fsm.Result, error) { return n.chooseUntilServed(waiting), nil },
		"a user's named claim": func() (fsm.Result, error) { return n.Propose(asUser, named) },
		"a user's amendment":   func() (fsm.Result, error) { return n.Choose(asUser, amendment) },
		"a user's found claim": func() (fsm.Result, error) {
			r, _, err := n.ChooseOrWait(asUser, found, cluster.WaitOptions{})
			return r, err
		},
	} {
		all.Go(func() {
			await(t, kind+" is made", func(context.Context) error {
				r, err := claim()
				if r.Refused != nil {
					return r.Refused
				}
				return err
			})
			if took := time.Since(start); want && took < waitqueue.RebuildFor/2 {
				t.Errorf("%s took %v, want it delayed by the pause", kind, took)
			} else if !want && took > 100*time.Millisecond {
				t.Errorf("%s took %v, want it made at once", kind, took)
			}
		})
	}
	all.Wait()
}

// startWithEmptyQueue returns three nodes with a large host-0.
func startWithEmptyQueue(t *testing.T) []*testNode {
	t.Helper()
	nodes := start(t, 3, nil)
	createHosts(t, nodes[0], 1, 1000)
	time.Sleep(2 * time.Second) // a follower that has not received the cluster's time would lead as after a restart of all nodes
	awaitEmptyQueue(t, nodes)
	return nodes
}

// leaveWaiting makes one request for all of host-0, after it has claimed a part.
func leaveWaiting(t *testing.T, n *testNode) {
	t.Helper()
	n.propose(memberHold(t, "host-0"))
	if _, waiting, err := n.ChooseOrWait(t.Context(), vcpuQuestion(t, 1000, 1), cluster.WaitOptions{For: time.Minute}); waiting == nil {
		t.Fatalf("the claim does not wait: %v", err)
	}
}

// leaderFailures end the leader's term, and return the nodes that still serve.
var leaderFailures = map[string]func(t *testing.T, nodes []*testNode, leader *testNode) []*testNode{
	"stop": func(t *testing.T, nodes []*testNode, leader *testNode) []*testNode {
		stopAll(t, []*testNode{leader})
		return others(nodes, leader)
	},
	"transfer": func(_ *testing.T, nodes []*testNode, leader *testNode) []*testNode {
		handOver(leader, "")
		return nodes
	},
	"partition": func(t *testing.T, nodes []*testNode, leader *testNode) []*testNode {
		isolate(t, nodes, leader.addr)
		return others(nodes, leader)
	},
}

func TestNewLeaderPausesOnlyForWaitingClaims(t *testing.T) {
	for name, fail := range leaderFailures {
		for _, waits := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, a claim waits: %v", name, waits), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					nodes := startWithEmptyQueue(t)
					leader := leaderOf(t, nodes)
					if waits {
						leaveWaiting(t, leader)
					}
					rest := fail(t, nodes, leader)
					wantClaimsPaused(t, others(rest, leaderOf(t, rest))[0], waits)
				})
			})
		}
	}
}

// Each node starts from a snapshot, and each new leader has served claims before it stops.
func TestRollingRestartCausesNoPause(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startWithEmptyQueue(t)
		for i := range 2 * len(nodes) {
			leader := leaderOf(t, nodes)
			handOver(leader, nodes[(i+1)%len(nodes)].config.NodeID)
			wantClaimsPaused(t, leaderOf(t, nodes), false)
			if err := snapshot(leader.Node); err != nil {
				t.Fatal(err)
			}
			if leader != leaderOf(t, nodes) {
				leader.reopen()
				leader.awaitReady()
			}
		}
	})
}

// These requests take room that may be reserved, so they follow the pause too.
func TestExtensionAndResumptionAfterElection(t *testing.T) {
	for _, waits := range []bool{false, true} {
		t.Run(fmt.Sprint("a claim waits: ", waits), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startWithEmptyQueue(t)
				leader := leaderOf(t, nodes)
				expired := expiredClaims(t, []*testNode{leader}, 1)[0]
				backfilled := leader.propose(memberHold(t, "host-0")).Effect.Consumers[0].UUID
				leader.propose(command(t, tree.SetHold{Consumer: backfilled, For: time.Minute.Microseconds(), Lease: 600},
					tree.SetHoldTerms{Consumer: backfilled, Backfill: true}))
				if waits {
					leaveWaiting(t, leader)
				}
				handOver(leader, "")
				leader = leaderOf(t, nodes)
				for _, op := range []tree.Op{tree.SetHold{Consumer: backfilled, For: time.Hour.Microseconds(), Lease: 600}, tree.Resume{Consumer: expired}} {
					ctx, cancel := context.WithTimeout(cluster.WithOrigin(t.Context(), plainUser), time.Second)
					r, err := leader.Propose(ctx, command(t, op))
					cancel()
					if delayed := err != nil; delayed != waits || r.Refused != nil {
						t.Errorf("%s: got %v, %v; want it delayed: %v", tree.Summary(op), r.Refused, err, waits)
					}
				}
			})
		})
	}
}

func TestBusyClusterDoesNotMarkItsQueue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startWithEmptyQueue(t)
		first := nodes[0].read(cluster.Linearizable, 0).Index + 1
		var all sync.WaitGroup
		for i := range 12 {
			all.Go(func() {
				for range 10 {
					nodes[i%3].chooseUntilServed(vcpuQuestion(t, 1, 1))
					time.Sleep(time.Second)
				}
			})
		}
		time.Sleep(2500 * time.Millisecond)
		handOver(leaderOf(t, nodes), "")
		all.Wait()
		if marks := loggedQueueMarks(t, nodes[0], first); len(marks) > 0 {
			t.Errorf("the log has the entries %+v, want none of the queue", marks)
		}
	})
}

// loggedQueueMarks closes a node, and returns the queue's entries in its log from an index on.
func loggedQueueMarks(t *testing.T, n *testNode, from uint64) (marks []offline.LogEntry) {
	t.Helper()
	last := n.read(cluster.Linearizable, 0).Index
	stopAll(t, []*testNode{n})
	d, err := offline.OpenDirectory(n.config.DataDir, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	err = d.Entries(from, last, func(e offline.LogEntry) error {
		if e.Kind == fsm.KindQueue.String() {
			marks = append(marks, e)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return marks
}

func TestInspectedQueueMarkHasItsDate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := startWithEmptyQueue(t)[0]
		began, first := time.Now(), n.read(cluster.Linearizable, 0).Index+1
		leaveWaiting(t, n)
		if marks := loggedQueueMarks(t, n, first); len(marks) != 1 || marks[0].Time.Before(began.Add(-time.Second)) {
			t.Errorf("the queue's entries are %+v, want one from after %v", marks, began)
		}
	})
}

// A leader that is cut off can't commit the mark, so it must not tell a client to wait.
func TestCutOffLeaderIssuesNoTicket(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startWithEmptyQueue(t)
		leader := leaderOf(t, nodes)
		leader.propose(memberHold(t, "host-0"))
		isolate(t, nodes, leader.addr)
		if _, waiting, err := leader.ChooseOrWait(t.Context(), vcpuQuestion(t, 1000, 1), cluster.WaitOptions{For: time.Minute}); err == nil {
			t.Errorf("got the response %+v, want an error", waiting)
		}
		wantClaimsPaused(t, leaderOf(t, others(nodes, leader)), false)
	})
}

func TestNewStartPauses(t *testing.T) {
	for name, restart := range map[string]func(*testing.T, []*testNode) []*testNode{
		"restart of all nodes": func(t *testing.T, nodes []*testNode) []*testNode {
			stopAll(t, nodes)
			openUpgraded(nodes...)
			return nodes
		},
		"recover": func(t *testing.T, nodes []*testNode) []*testNode {
			stopAll(t, nodes)
			if _, err := recoverDirectory(t, nodes[0].config.DataDir); err != nil {
				t.Fatal(err)
			}
			nodes[0].open()
			return nodes[:1]
		},
		"restore": func(t *testing.T, nodes []*testNode) []*testNode {
			n := nodes[0]
			backup := backupRoundTrip(t, n.read(cluster.Linearizable, 0))
			if backup.QueueEmpty() {
				t.Error("the backup says that the queue is empty, want it to say nothing")
			}
			stopAll(t, nodes)
			n.config.DataDir = filepath.Join(t.TempDir(), "restored")
			_, err := offline.Restore(offline.Restoration{DataDir: n.config.DataDir, NodeID: n.config.NodeID, View: backup, Term: 7, Raise: offline.RaiseBy(5000)})
			if err != nil {
				t.Fatal(err)
			}
			n.open()
			return nodes[:1]
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := restart(t, startWithEmptyQueue(t))
				wantClaimsPaused(t, leaderOf(t, nodes), true)
				awaitEmptyQueue(t, nodes)
			})
		})
	}
}

// The leader gives up its leadership because of its disk, just when the first claim begins to wait.
func TestWaitingClaimAtLeaderWithBadDisk(t *testing.T) {
	for name, spoil := range map[string]func(*disk){
		"slow": func(d *disk) { d.waits.Store(int64(1100 * time.Millisecond)) },
		"full": func(d *disk) { d.free.Store(99) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes, disks := withDisks(t, 3, nil)
				leader := leaderAmong(t, nodes)
				other := without(nodes, leader)[0]
				host := tree.CreateProvider{UUID: newID(t), Name: "host-0"}
				for _, cmd := range []fsm.Command{command(t, host, tree.SetInventories{Provider: tree.ByName(host.Name), Inventories: vcpu(1)}), memberHold(t, host.Name)} {
					if _, err := other.Propose(t.Context(), cmd); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(waitqueue.RebuildFor)
				spoil(disks[leader])
				await(t, "the claim waits", func(context.Context) error {
					_, _, err := other.ChooseOrWait(t.Context(), vcpuQuestion(t, 1, 1), cluster.WaitOptions{For: time.Minute})
					return err
				})
				if view, err := other.Read(t.Context(), cluster.Linearizable, 0); err != nil || view.QueueEmpty() {
					t.Errorf("got an empty queue or the error %v, want the log to say that a claim waits", err)
				}
				disks[leader].waits.Store(0)
			})
		})
	}
}
