package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	day = 24 * time.Hour
	// endSlack is how far a claim's end may be from the true one.
	endSlack = 3 * time.Second
	// correctionTime is how long the leader may need to follow corrected clocks.
	correctionTime = 8 * time.Second
)

// site is a cluster whose clocks all have the same error.
type site struct {
	*history
	random *rand.Rand
	wrong  atomic.Int64
	// off is how long the servers were switched off. It is added to the clocks instead of being waited for.
	off atomic.Int64
}

// withSite runs test on a new cluster in virtual time.
func withSite(t *testing.T, name string, size int, test func(s *site)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		dir := dataDir(t)
		synctest.Test(t, func(t *testing.T) {
			s := &site{history: newHistory(t, 1, dir)}
			s.random, s.nodes = s.history.random(400), s.nodes[:size]
			for _, n := range s.nodes {
				n.config.BootstrapExpect, n.config.Join = size, s.addresses()
				n.config.RaftLog, n.config.SnapshotThreshold, n.config.TrailingLogs, n.config.CheckpointInterval = logstore.EngineBolt, 0, 0, 0
				n.config.Clock = func() time.Time { return s.trueTime().Add(time.Duration(s.wrong.Load())) }
			}
			defer s.close()
			if _, ok := s.begin(); !ok {
				return
			}
			test(s)
			if err := s.view().Tree.Check(); err != nil {
				t.Error(err)
			}
		})
	})
}

func (s *site) trueTime() time.Time { return time.Now().Add(time.Duration(s.off.Load())) }

func (s *site) setError(wrong time.Duration) { s.wrong.Store(int64(wrong)) }

// boot switches all servers off for a while, and starts them with clocks that are wrong by the given amount.
func (s *site) boot(off, wrong time.Duration) {
	for _, n := range s.nodes {
		n.close()
	}
	s.off.Add(int64(off))
	s.setError(wrong)
	for _, n := range s.nodes {
		n.open()
	}
	if !s.awaitReady() {
		s.t.FailNow()
	}
}

func (s *site) node() *cluster.Node { return s.nodes[len(s.nodes)-1].node.Load() }

func (s *site) view() *cluster.View {
	s.t.Helper()
	view, err := s.node().Read(context.Background(), cluster.Linearizable, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	return view
}

// timedClaim is a claim with its true end.
type timedClaim struct {
	name     string
	consumer tree.UUID
	end      time.Time
}

func (s *site) propose(ops ...tree.Op) {
	s.t.Helper()
	id, err := s.node().RequestID()
	if err != nil {
		s.t.Fatal(err)
	}
	if r, err := s.node().Propose(context.Background(), fsm.Command{RequestID: id, Txn: tree.Txn{Ops: ops}}); err != nil || r.Refused != nil {
		s.t.Fatalf("%s: error %v, refusal %v; want neither", ops[0].Kind(), err, r.Refused)
	}
}

func (s *site) claim(name string, length time.Duration) timedClaim {
	s.t.Helper()
	c := timedClaim{name, requestID(s.random), s.trueTime().Add(length)}
	provider := tree.ByName(registerName(0))
	s.propose(tree.SetInventories{Provider: provider, Inventories: total(100)},
		tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: c.consumer, Project: "lab", User: "ann", Allocations: []tree.AllocationOf{{Provider: provider, Class: class, Amount: 1}}}}},
		tree.SetHold{Consumer: c.consumer, For: length.Microseconds()})
	return c
}

func (s *site) exists(c timedClaim) bool {
	_, ok := s.view().Tree.FindConsumer(c.consumer)
	return ok
}

// wantRemaining checks that every node gives the claims their true remaining time.
func (s *site) wantRemaining(claims ...timedClaim) {
	s.t.Helper()
	for _, c := range claims {
		hold, ok := s.view().Tree.HoldOf(c.consumer)
		for _, n := range s.nodes {
			got, want := time.Duration(hold.Until-n.node.Load().Now())*time.Microsecond, c.end.Sub(s.trueTime())
			if !ok || (got-want).Abs() > endSlack {
				s.t.Errorf("claim %q at %s: exists %t with %v left, want %v", c.name, n.config.NodeID, ok, got, want)
			}
		}
	}
}

// wantOffset checks how far the cluster time of every node is ahead of the true time.
func (s *site) wantOffset(want time.Duration) {
	s.t.Helper()
	for _, n := range s.nodes {
		if got := time.UnixMicro(int64(n.node.Load().Now())).Sub(s.trueTime()); (got - want).Abs() > endSlack {
			s.t.Errorf("the cluster time of %s is %v ahead, want %v", n.config.NodeID, got, want)
		}
	}
}

// wantTrueDuration checks that a new claim lasts as long as asked.
func (s *site) wantTrueDuration() {
	s.t.Helper()
	c := s.claim("short", 20*time.Second)
	time.Sleep(19 * time.Second)
	early := !s.exists(c)
	time.Sleep(endSlack)
	if late := s.exists(c); early || late {
		s.t.Errorf("a claim for 20 s: gone after 19 s %t, there after 22 s %t; want neither", early, late)
	}
}

// A clock that is wrong for a minute at boot leaves no trace in claims, in the cluster time or in the log's.
func TestWrongClockAtBoot(t *testing.T) {
	for _, c := range []struct {
		size  int
		wrong time.Duration
	}{{1, 30 * time.Second}, {1, 8 * time.Hour}, {1, 3650 * day}, {1, -8 * time.Hour}, {1, -3650 * day}, {3, 40 * day}, {3, -40 * day}} {
		withSite(t, fmt.Sprintf("%d nodes, %v", c.size, c.wrong), c.size, func(s *site) {
			hours, month, extended := s.claim("hours", 4*time.Hour), s.claim("month", 30*day), s.claim("extended", 4*time.Hour)
			s.boot(time.Hour, c.wrong)
			during := s.claim("during", 10*time.Minute)
			s.propose(tree.SetHold{Consumer: extended.consumer, For: day.Microseconds()})
			extended.end = s.trueTime().Add(day)
			time.Sleep(time.Minute)
			s.wantRemaining(during, extended)

			s.setError(0)
			time.Sleep(correctionTime)
			s.wantOffset(0)
			s.wantRemaining(hours, month, during, extended)
			s.wantTrueDuration()
			consumer, _ := s.view().Tree.FindConsumer(during.consumer)
			if got, want := time.UnixMicro(int64(consumer.CreatedAt())), during.end.Add(-10*time.Minute); got.Sub(want).Abs() > endSlack {
				s.t.Errorf("the claim made during the error is dated %v, want %v", got, want)
			}

			s.boot(0, 0) // replays the correction
			if c.size == 1 {
				time.Sleep(6 * time.Minute) // past any grace period
			}
			s.wantOffset(0)
			s.wantRemaining(hours, month, during, extended)
		})
	}
}

func TestClockErrors(t *testing.T) {
	for name, second := range map[string]time.Duration{"still wrong": 8 * time.Hour, "right": 0} {
		withSite(t, "second boot with a clock that is "+name, 1, func(s *site) {
			before := s.claim("before", 4*time.Hour)
			s.boot(0, 8*time.Hour)
			time.Sleep(time.Minute)
			during := s.claim("during", time.Hour)
			s.boot(0, second)
			time.Sleep(time.Minute)
			s.setError(0)
			time.Sleep(6 * time.Minute)
			s.wantOffset(0)
			s.wantRemaining(before, during)
		})
	}
	withSite(t, "new leader before the correction", 3, func(s *site) {
		before := s.claim("before", 4*time.Hour)
		s.boot(0, 8*time.Hour)
		time.Sleep(2 * time.Second)
		s.restart(s.random, s.leader(s.random))
		s.awaitReady()
		s.setError(0)
		time.Sleep(correctionTime)
		s.wantOffset(0)
		s.wantRemaining(before)
	})
	withSite(t, "long time switched off", 1, func(s *site) {
		over, month := s.claim("over", 4*time.Hour), s.claim("month", 30*day)
		s.boot(day, 0)
		s.wantOffset(0)
		time.Sleep(5*time.Minute - 2*endSlack)
		early := !s.exists(over)
		time.Sleep(3 * endSlack)
		if late := s.exists(over); early || late {
			s.t.Errorf("an overdue claim: gone before five minutes %t, there after them %t; want neither", early, late)
		}
		s.wantRemaining(month)
	})
	withSite(t, "claim that looks almost over", 1, func(s *site) {
		almost := s.claim("almost", 8*time.Hour+150*time.Second)
		s.boot(0, 8*time.Hour)
		time.Sleep(4 * time.Minute)
		s.setError(0)
		time.Sleep(correctionTime)
		s.wantRemaining(almost)
	})
	withSite(t, "orderly restart to set the clock", 1, func(s *site) {
		before := s.claim("before", 4*time.Hour)
		for range 8 { // enough log for a snapshot at shutdown
			s.propose(slices.Repeat([]tree.Op{tree.SetDetails{Consumer: before.consumer, Command: strings.Repeat("x", 250)}}, 600)...)
		}
		s.boot(0, 8*time.Hour)
		s.node().ShortenStart(s.t.Context())
		s.boot(0, 0)
		time.Sleep(correctionTime)
		s.wantOffset(0)
		s.wantRemaining(before)
	})
	withSite(t, "stop in the middle of the correction", 1, func(s *site) {
		before := s.claim("before", 4*time.Hour)
		s.boot(0, 8*time.Hour)
		s.setError(0)
		for last := tree.Time(0); s.view().LogTime() > last; { // until stamps go back
			last = s.view().LogTime()
			time.Sleep(50 * time.Millisecond)
			s.propose(tree.SetDetails{Consumer: before.consumer})
		}
		if set := s.view().LastTimeSet(); set.Index != 0 {
			s.t.Fatalf("got the correction %+v, want to stop before it", set)
		}
		s.boot(0, 0)
		time.Sleep(correctionTime)
		s.wantOffset(0)
		s.wantRemaining(before, s.claim("after", time.Hour))
	})
	withSite(t, "error of ten minutes", 1, func(s *site) {
		lost, month := s.claim("lost", 4*time.Hour), s.claim("month", 30*day)
		s.boot(0, 8*time.Hour)
		time.Sleep(10 * time.Minute)
		s.setError(0)
		time.Sleep(correctionTime)
		if s.exists(lost) {
			s.t.Error("a claim that looked overdue for ten minutes exists, want it released")
		}
		s.wantOffset(0)
		s.wantRemaining(month)
	})
	withSite(t, "clock falls behind the time before the boot", 1, func(s *site) {
		before := s.claim("before", 4*time.Hour)
		s.boot(time.Hour, 0)
		s.setError(-8 * time.Hour)
		time.Sleep(correctionTime)
		s.wantTrueDuration()
		s.wantOffset(0)
		s.wantRemaining(before)
	})
	withSite(t, "clock jumps ahead while running", 1, func(s *site) {
		before := s.claim("before", 4*time.Hour)
		s.setError(8 * time.Hour)
		time.Sleep(correctionTime)
		s.wantTrueDuration()
		s.wantOffset(0)
		time.Sleep(5 * time.Minute)
		s.wantOffset(8 * time.Hour)
		s.wantRemaining(before)
		s.setError(0)
		time.Sleep(correctionTime)
		s.wantOffset(0)
		s.wantRemaining(before)
	})
	withSite(t, "job at its user's limit", 1, func(s *site) {
		job := s.claim("job", time.Hour)
		s.propose(tree.SetHold{Consumer: job.consumer, For: time.Hour.Microseconds(), Lease: 600}, tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: 3601})
		s.boot(0, 8*time.Hour)
		time.Sleep(time.Minute)
		s.setError(0)
		time.Sleep(correctionTime)
		s.wantRemaining(job)
	})
}
