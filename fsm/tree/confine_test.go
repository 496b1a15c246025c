package tree

import (
	"errors"
	"testing"
)

func TestOwnHolds(t *testing.T) {
	const mine, colleagues, strangers, endless, fresh = 110, 111, 112, 113, 114
	as := func(project, user string, consumer int, allocations ...AllocationOf) Claim {
		return Claim{[]ConsumerClaim{{Consumer: testUUID(consumer), Project: project, User: user, Allocations: allocations}}}
	}
	eva := func(consumer int, allocations ...AllocationOf) Claim {
		return as("ml", "eva", consumer, allocations...)
	}
	release := func(consumer int) Op { return Release{[]UUID{testUUID(consumer)}} }
	cordon := func(provider, reason string) Op { return CordonProvider{Provider: ByName(provider), Reason: reason} }
	cpus := func(n int64) AllocationOf { return alloc("numa1", "VCPU", n) }
	start := mustApply(t, sample(t),
		eva(mine, cpus(2)), holdFor(mine, 60),
		as("ml", "max", colleagues, cpus(1)), holdFor(colleagues, 60),
		as("web", "bob", strangers, cpus(1)), holdFor(strangers, 60),
		eva(endless, cpus(1)),
	)
	hostCordoned := []Op{cordon("host", "fan broken")}
	newHold := []Op{eva(fresh, cpus(1)), lease(fresh, 30)}
	for _, c := range []struct {
		name        string
		before, ops []Op
		allowed     bool
	}{
		{"a new hold", nil, newHold, true},
		{"a larger hold", nil, []Op{eva(mine, cpus(3))}, true},
		{"a release", nil, []Op{release(mine)}, true},
		{"extending a colleague's hold", nil, []Op{holdFor(colleagues, 600)}, true},
		{"released, claimed and ended again", nil, []Op{release(mine), eva(mine, cpus(1)), holdFor(mine, 5)}, true},

		{"no end", nil, []Op{eva(fresh, cpus(1))}, false},
		{"the end removed", nil, []Op{lease(mine, 0)}, false},
		{"released and claimed again", nil, []Op{release(mine), eva(mine, cpus(1))}, false},
		{"emptied and claimed again", nil, []Op{eva(mine), eva(mine, cpus(1))}, false},
		{"a new hold released and claimed again", nil, append(newHold[:2:2], release(fresh), eva(fresh, cpus(1))), false},

		{"another user", nil, []Op{as("ml", "max", fresh, cpus(1)), lease(fresh, 30)}, false},
		{"given to another user", nil, []Op{as("ml", "max", mine, cpus(2))}, false},
		{"more for a colleague", nil, []Op{as("", "", colleagues, cpus(2))}, false},
		{"given to another project", nil, []Op{as("web", "eva", mine, cpus(2))}, false},
		{"another project's hold taken", nil, []Op{eva(strangers, cpus(1))}, false},
		{"another project's hold released", nil, []Op{release(strangers)}, false},
		{"another project's hold extended", nil, []Op{holdFor(strangers, 5)}, false},
		{"another project's hold named", nil, []Op{SetName{OfConsumer, testUUID(strangers), "taken"}}, false},
		{"a claim without an end released", nil, []Op{release(endless)}, false},

		{"a cordoned provider", []Op{cordon("numa1", "")}, newHold, false},
		{"below a cordon", hostCordoned, newHold, false},
		{"an agent's cordon below an operator's", []Op{cordon("host", ""), cordon("numa1", AgentReason+"missing")}, newHold, false},
		{"more below a cordon", hostCordoned, []Op{eva(mine, cpus(3))}, false},
		{"moved to a new consumer below a cordon", hostCordoned, append([]Op{release(mine)}, newHold...), false},
		{"a colleague's hold taken over below a cordon", hostCordoned, []Op{eva(colleagues, cpus(1))}, false},
		{"less below a cordon", hostCordoned, []Op{eva(mine, cpus(1))}, true},
		{"the same below a cordon, and more elsewhere", hostCordoned, []Op{eva(mine, cpus(2), alloc("storage", "DISK_GB", 10))}, true},
		{"beside a cordon", []Op{cordon("numa0", "")}, newHold, true},
		{"an agent's cordon", []Op{cordon("numa1", AgentReason+"missing")}, newHold, true},
		{"a silent host", []Op{SetHeartbeats{[]HeartbeatOf{{testUUID(1), Heartbeat{Every: 60, SilentSince: now}}}}}, newHold, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := start
			if c.before != nil {
				s = mustApply(t, s, c.before...)
			}
			mustApply(t, s, c.ops...) // an operator may
			own := []Precondition{{Kind: OwnHolds, Project: "ml", User: "eva"}}
			_, _, err := s.Apply(now, Txn{Preconditions: own, Ops: c.ops}, nil)
			e, _ := errors.AsType[*Error](err)
			if c.allowed && err != nil {
				t.Errorf("got %v, want no error", err)
			}
			if !c.allowed && (e == nil || e.Code != CodeForbidden) {
				t.Errorf("got %v, want %s", err, CodeForbidden)
			}
		})
	}
}

// The restriction applies only to its own transaction, and a rejection leaves the batch unchanged.
func TestOwnHoldsInBatch(t *testing.T) {
	b := sample(t).Batch()
	claim := []Op{claimOp(absent, alloc("numa1", "VCPU", 1))}
	for _, caller := range []Precondition{{Kind: OwnHolds, Project: "project", User: "user"}, {Kind: OwnHolds}} {
		if _, err := b.Apply(now, Txn{Preconditions: []Precondition{caller}, Ops: claim}, nil); err == nil {
			t.Errorf("%+v made a claim without an end", caller)
		}
	}
	if _, err := b.Apply(now, Txn{Preconditions: []Precondition{{Kind: ConsumerAbsent, Consumer: testUUID(absent)}}, Ops: claim}, nil); err != nil {
		t.Error(err)
	}
}
