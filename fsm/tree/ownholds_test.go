package tree

import (
	"errors"
	"testing"
)

func TestOwnHolds(t *testing.T) {
	const mine, colleagues, strangers, endless, fresh = 110, 111, 112, 113, 114
	as := func(project, user string, consumer int, allocations ...AllocationOf) Claim {
		return Claim{[]ConsumerClaim{{Consumer: num(consumer), Project: project, User: user, Allocations: allocations}}}
	}
	eva := func(consumer int, allocations ...AllocationOf) Claim {
		return as("ml", "eva", consumer, allocations...)
	}
	release := func(consumer int) Op { return Release{[]UUID{num(consumer)}} }
	cordon := func(provider, reason string) Op { return CordonProvider{Provider: ByName(provider), Reason: reason} }
	cpus := func(n int64) AllocationOf { return of("numa1", "VCPU", n) }
	start := grow(t, sample(t),
		eva(mine, cpus(2)), lasts(mine, 60),
		as("ml", "max", colleagues, cpus(1)), lasts(colleagues, 60),
		as("web", "bob", strangers, cpus(1)), lasts(strangers, 60),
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
		{"extending a colleague's hold", nil, []Op{lasts(colleagues, 600)}, true},
		{"released, claimed and ended again", nil, []Op{release(mine), eva(mine, cpus(1)), lasts(mine, 5)}, true},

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
		{"another project's hold extended", nil, []Op{lasts(strangers, 5)}, false},
		{"another project's hold named", nil, []Op{SetName{OfConsumer, num(strangers), "taken"}}, false},
		{"a claim without an end released", nil, []Op{release(endless)}, false},

		{"a cordoned provider", []Op{cordon("numa1", "")}, newHold, false},
		{"below a cordon", hostCordoned, newHold, false},
		{"an agent's cordon below an operator's", []Op{cordon("host", ""), cordon("numa1", AgentReason+"missing")}, newHold, false},
		{"more below a cordon", hostCordoned, []Op{eva(mine, cpus(3))}, false},
		{"moved to a new consumer below a cordon", hostCordoned, append([]Op{release(mine)}, newHold...), false},
		{"a colleague's hold taken over below a cordon", hostCordoned, []Op{eva(colleagues, cpus(1))}, false},
		{"less below a cordon", hostCordoned, []Op{eva(mine, cpus(1))}, true},
		{"the same below a cordon, and more elsewhere", hostCordoned, []Op{eva(mine, cpus(2), of("storage", "DISK_GB", 10))}, true},
		{"beside a cordon", []Op{cordon("numa0", "")}, newHold, true},
		{"an agent's cordon", []Op{cordon("numa1", AgentReason+"missing")}, newHold, true},
		{"a silent host", []Op{SetPulses{[]PulseOf{{num(1), Pulse{Every: 60, SilentSince: now}}}}}, newHold, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := start
			if c.before != nil {
				s = grow(t, s, c.before...)
			}
			grow(t, s, c.ops...) // an operator may
			own := []Precondition{{Kind: OwnHolds, Project: "ml", User: "eva"}}
			_, _, err := s.Apply(now, Txn{Preconditions: own, Ops: c.ops}, nil)
			e, _ := errors.AsType[*Error](err)
			if c.allowed && err != nil || !c.allowed && (e == nil || e.Code != CodeForbidden) {
				t.Errorf("error %v; allowed should be %v", err, c.allowed)
			}
		})
	}
}

// The restriction ends with its transaction, and a refused one leaves nothing in the batch.
func TestOwnHoldsInBatch(t *testing.T) {
	b := sample(t).Batch()
	claim := []Op{take(absent, of("numa1", "VCPU", 1))}
	for _, caller := range []Precondition{{Kind: OwnHolds, Project: "project", User: "user"}, {Kind: OwnHolds}} {
		if _, err := b.Apply(now, Txn{Preconditions: []Precondition{caller}, Ops: claim}, nil); err == nil {
			t.Errorf("%+v made a claim without an end", caller)
		}
	}
	if _, err := b.Apply(now, Txn{Preconditions: []Precondition{{Kind: ConsumerAbsent, Consumer: num(absent)}}, Ops: claim}, nil); err != nil {
		t.Error(err)
	}
}
