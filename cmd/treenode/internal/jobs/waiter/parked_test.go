package waiter

import (
	"slices"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// makeRoom lets the parked jobs of a crowded site enter the queue.
func (s *site) makeRoom() {
	w := s.revive()
	w.server.mu.Lock()
	defer w.server.mu.Unlock()
	if s.crowded {
		s.crowded = false
		w.server.queued[""] -= maxQueued
		w.server.unpark(w.ctx)
	}
}

func (s *site) wantWaitingRecords(want ...string) {
	s.t.Helper()
	list, err := s.machine.Jobs(s.t.Context(), wire.JobQuery{States: []string{wire.JobWaiting}})
	var got []string
	for _, j := range list.Jobs {
		got = append(got, j.ID)
	}
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		s.t.Errorf("got the waiting records %q and the error %v, want %q", got, err, want)
	}
}

// A job that is in the list of parked jobs twice would enter the queue twice.
func TestParkedJobsFollowTheirRecords(t *testing.T) {
	inSite(t, func(s *site) {
		s.crowded = true
		if err := s.submit(3, nil, nil); err != nil {
			s.t.Error(err)
		}
		for _, cluster := range []string{"restored", "restored-again"} {
			s.mu.Lock()
			s.newCluster(cluster)
			s.mu.Unlock()
			s.settle()
			s.wantWaitingRecords("00000001", "00000002", "00000003")
			if got := s.waiter.server.parkedByAccount(); len(got) != 1 || len(s.waiter.server.parked) != 3 {
				s.t.Errorf("got the parked jobs %q, want each of the three once", got)
			}
		}
		if _, err := s.machine.CancelJobsWith(s.t.Context(), wire.CancelRequest{Jobs: []string{"00000002"}}); err != nil {
			s.t.Error(err)
		}
		s.settle()
		s.kill((*site).restore) // the cluster forgets the cancellation
		s.makeRoom()
		s.settle()
		s.wantStarts("job 00000001", "job 00000003")
	})
}

// The next waiter may have no room for a job that has been offered. It must not add that job's record as if the job still waited.
func TestParkedJobStartsAtMostOnceAfterRestoreAtAnyStep(t *testing.T) {
	restoreAndCrowd := func(s *site) {
		s.cutPower()
		s.restore()
		s.crowded = true
	}
	killAtEachStep(t, restoreAndCrowd, func(s *site) {
		if err := s.submit(1, nil, nil); err != nil {
			s.t.Errorf("got %v from the submission, want success", err)
		}
		s.settle()
		s.makeRoom()
		s.settle()
		s.wantNoSecondStart()
	})
}
