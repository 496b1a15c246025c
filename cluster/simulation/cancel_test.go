package simulation

import (
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

func (s *scenario) queued(want int) []wire.QueuedClaim {
	s.t.Helper()
	queue, err := s.Queue(s.t.Context(), client.OwnerFilter{})
	if err != nil || len(queue.Claims) != want {
		s.t.Fatalf("the queue is %+v, want %d claims; %v", queue, want, err)
	}
	return queue.Claims
}

func TestFirstResponseReportsPlaceWithinSecond(t *testing.T) {
	withMachine(t, 1, func(s *scenario) {
		s.claimGPUs(1)
		leader, follower := s.leaderAndFollower()
		for ahead, node := range []*simNode{leader, follower} {
			start := time.Now()
			result, code := s.send(s.t.Context(), node, newID(), waitingFor(gpus(1), ""))
			if w := result.Waiting; w == nil || w.Ahead != int64(ahead) || time.Since(start) >= time.Second {
				s.t.Errorf("after %v: %+v, %s; want %d ahead", time.Since(start), w, code, ahead)
			}
		}
	})
}

func TestCancelAfterChangeOfLeader(t *testing.T) {
	withMachine(t, 2, func(s *scenario) {
		release := s.claimGPUs(2)
		first, second := s.background(gpus(2)), s.background(gpus(1))
		time.Sleep(time.Second)
		before := s.queued(2)
		s.changeLeader()
		time.Sleep(10 * time.Second)
		for i, c := range s.queued(2) {
			if c.ID != before[i].ID || c.Position != int64(i+1) || c.Resources["PGPU"] != int64(2-i) {
				s.t.Errorf("claim %d is %+v, and was %+v", i, c, before[i])
			}
		}

		if _, err := s.CancelWaiting(s.t.Context(), before[0].ID); err != nil {
			s.t.Fatal(err)
		}
		if result, served := <-first; served {
			s.t.Errorf("the canceled claim got %+v", result)
		}
		if _, err := s.CancelWaiting(s.t.Context(), before[0].ID); client.CodeOf(err) != wire.CodeConsumerNotFound {
			s.t.Errorf("a second cancellation: %v", err)
		}
		if rest := s.queued(1)[0]; rest.ID != before[1].ID || rest.Position != 1 {
			s.t.Errorf("the remaining claim is %+v", rest)
		}
		release()
		if _, served := <-second; !served {
			s.t.Error("the remaining claim was not served")
		}
		s.wantClaims(1)
	})
}

// A client that is between two requests learns of the cancellation with its next one, even if there
// is room by then. So does one that repeats its first request.
func TestCancelBetweenRequests(t *testing.T) {
	withMachine(t, 1, func(s *scenario) {
		release := s.claimGPUs(1)
		_, follower := s.leaderAndFollower()
		firstID := newID()
		ticket := s.ticket(follower, firstID, waitingFor(gpus(1), ""))
		if _, err := s.CancelWaiting(s.t.Context(), s.queued(1)[0].ID); err != nil {
			s.t.Fatal(err)
		}
		release()
		for id, ticket := range map[string]string{newID(): ticket, firstID: ""} {
			if result, code := s.send(s.t.Context(), follower, id, waitingFor(gpus(1), ticket)); code != wire.CodeCanceled {
				s.t.Errorf("ticket %q: %+v, %s", ticket, result, code)
			}
		}
		s.queued(0)
		s.wantClaims(0)
	})
}

func TestQueueOmitsClientThatLeft(t *testing.T) {
	withMachine(t, 1, func(s *scenario) {
		s.claimGPUs(1)
		leader, _ := s.leaderAndFollower()
		s.ticket(leader, newID(), waitingFor(gpus(1), ""))
		s.queued(1)
		time.Sleep(11 * time.Second)
		s.queued(0)
	})
}
