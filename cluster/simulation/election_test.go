package simulation

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/internal/testing/slowtest"
	"github.com/treenode/treenode/internal/testing/testseed"
	"github.com/treenode/treenode/transport/wire"
)

// TestQueueMarkAmidFaults lets the queue alternate between empty and used. Whenever a client has been told to wait, the
// log must say so. In the end it must say that the queue is empty.
func TestQueueMarkAmidFaults(t *testing.T) {
	slowtest.Skip(t)
	first := testseed.Get(t)
	seen := map[bool]int{}
	for i := range uint64(max(2, historyCount()/6)) { //nolint:gosec // a small count
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			withGateway(t, first+i, func(g *gateway) {
				s := &scenario{g, g.newClient(g.deliver, nil)}
				defer s.Close()
				g.addMachines(s.Client, 1, 1)
				s.claimGPUs(1)
				ctx, stop := context.WithCancel(g.t.Context())
				var waiter sync.WaitGroup
				waiter.Go(func() { s.waitNowAndThen(ctx, seen) })
				g.inject()
				g.heal()
				g.awaitReady()
				stop()
				waiter.Wait()
				s.changeLeader() // which forgets the places of absent clients
				time.Sleep(2 * waitqueue.RebuildFor)
				if empty, known := s.queueEmpty(g.nodes[0]); !empty {
					g.t.Errorf("the log does not say that the queue is empty; the read succeeded: %v", known)
				}
			})
		})
	}
	if t.Log(seen); seen[true] == 0 || seen[false] == 0 {
		t.Errorf("got %d reads of an empty queue and %d checked waits, want some of each", seen[true], seen[false])
	}
}

// waitNowAndThen makes short waits on a full machine. It counts what the log says about the queue before and during them.
func (s *scenario) waitNowAndThen(ctx context.Context, seen map[bool]int) {
	for random := s.random(400); sleep(ctx, between(random, 0, 8*time.Second)); {
		if empty, _ := s.queueEmpty(s.anyNode(random)); empty {
			seen[true]++
		}
		waiting, leave := context.WithTimeout(ctx, 3*time.Second)
		sent := time.Now()
		_, _ = s.ClaimInTurn(waiting, gpus(1), time.Minute, func(w wire.Waiting) { // it can only time out
			if w.Cause == client.WaitingForCluster {
				return
			}
			empty, known := s.queueEmpty(s.anyNode(random))
			if known && time.Since(sent) < waitqueue.RebuildFor { // later, a new leader may have given up on the client
				if seen[false]++; empty {
					s.t.Errorf("got the response %+v, but the log says that the queue is empty", w)
				}
			}
		})
		leave()
	}
}

func (s *scenario) queueEmpty(at *simNode) (empty, known bool) {
	node := at.node.Load()
	if node == nil {
		return false, false
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
	defer cancel()
	view, err := node.Read(ctx, cluster.Linearizable, 0)
	return err == nil && view.QueueEmpty(), err == nil
}

func TestNewLeaderKnowsThatNothingIsToCancel(t *testing.T) {
	withMachine(t, 1, func(s *scenario) {
		s.claimGPUs(1)
		waiting := s.background(gpus(1))
		id := s.queued(1)[0].ID
		s.changeLeader()
		if _, err := s.CancelWaiting(s.t.Context(), id); err != nil {
			s.t.Fatalf("canceling during the pause: %v", err)
		}
		<-waiting
		time.Sleep(2 * waitqueue.RebuildFor)
		s.changeLeader()
		start := time.Now()
		if _, err := s.CancelWaiting(s.t.Context(), id); client.CodeOf(err) != wire.CodeConsumerNotFound || time.Since(start) > time.Second {
			s.t.Errorf("canceling again at the next leader: got %v after %v, want at once that there is no such claim", err, time.Since(start))
		}
	})
}

// A holder refuses its claim at a leader that did not pause, and returns to the next leader after a newcomer.
func TestRefusalKeepsItsPlaceAcrossElections(t *testing.T) {
	withMachine(t, 1, func(s *scenario) {
		time.Sleep(waitqueue.RebuildFor)
		held, err := s.Hold(s.t.Context(), find("PGPU", 1), client.HoldOptions{Wait: time.Minute})
		if err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(time.Second) // a leader trusts only tickets from before its term
		s.changeLeader()
		refusal, err := held.Refuse(s.t.Context(), []client.RefusedDevice{{Provider: held.Chosen().Allocations[0].Provider, Reason: "in use"}})
		if err != nil {
			s.t.Fatal(err)
		}
		s.changeLeader()
		newcomer := s.background(gpus(1))
		time.Sleep(3 * time.Second)
		result, err := s.ClaimInTurn(s.t.Context(), waitingFor(gpus(1), refusal.Ticket), 10*time.Second, nil)
		if err != nil {
			s.t.Fatalf("the holder's next claim failed with %v, want it served before the newcomer", err)
		}
		s.release(result)
		<-newcomer
	})
}
