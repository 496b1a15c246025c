package holds

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

// Each lease counts from its own last renewal, whatever else changes. A renewal that names another holder does not count.
func TestEachLeaseEndsAfterItsOwnLastRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		var own, foreign []Lease
		for n, seconds := range []uint32{12, 5, 20} {
			consumer := w.hold(leasedHold(n, seconds))
			holder := a.View().Tree.HolderOf(consumer)
			own, foreign = append(own, Lease{consumer, holder}), append(foreign, Lease{consumer, holder + 1})
		}
		time.Sleep(3*time.Second + 900*time.Millisecond) // just before a scan
		renewed := time.Now()
		got, err := b.Renew(t.Context(), slices.Concat(own[:2], foreign[1:2], own[2:]))
		if err != nil || !slices.Equal(got.Gone, []tree.UUID{id(1)}) {
			t.Fatalf("got %+v, %v; want only the other holder's lease gone", got, err)
		}
		for second := 1; second <= 21; second++ {
			w.addHost(100 + second)
			if got, err := b.Renew(t.Context(), foreign); err != nil || len(got.Gone) != len(foreign) {
				t.Fatalf("other holders got %+v, %v; want all leases gone", got, err)
			}
			time.Sleep(time.Until(renewed.Add(time.Duration(second) * time.Second)))
			for n, seconds := range []int{12, 5, 20} {
				w.wantHeld(fmt.Sprintf("%d s into a lease of %d s", second, seconds), id(n), second <= seconds)
			}
		}
	})
}

// The leader has decided that two claims are over, and one of them is extended before the entry is written.
func TestExtensionOvertakesExpiry(t *testing.T) {
	for name, hold := range map[string]func(n int) tree.SetHold{
		"leased": func(n int) tree.SetHold { return leasedHold(n, 5) },
		"timed":  func(n int) tree.SetHold { return timedHold(n, 5*time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t)
			a := w.join("a")
			extended, other := w.hold(hold(1)), w.hold(hold(2))
			a.beforeWrite = func(tree.Op) error {
				w.apply(hold(1))
				return nil
			}
			w.elect(a)
			time.Sleep(8*time.Second + scanInterval/2)
			w.wantHeld(name+", extended", extended, true)
			w.wantHeld(name+", not extended", other, false)
		})
	}
}

// A leader that cannot write does not know whether the owners could have extended their claims.
func TestTimedClaimOutlastsFailedHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		a.Heartbeat = func() error { return errs.New(errs.Busy, nil, "the leader is busy") }
		timed, leased := w.hold(timedHold(1, 20*time.Second)), w.hold(leasedHold(2, 20))
		w.elect(a)
		time.Sleep(30 * time.Second)
		w.wantHeld("a timed claim", timed, true)
		w.wantHeld("a silent holder's claim", leased, false)
	})
}

// A node may win an election again. Until its new term has begun, it must not confirm a renewal from the state of the old one.
func TestNoRenewalBetweenTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		consumer := w.hold(leasedHold(1, 30))
		time.Sleep(time.Second)
		a.depose()
		if got, err := a.Renew(t.Context(), []Lease{{Consumer: consumer}}); errs.CodeIn(err) != errs.NoLeader {
			t.Errorf("got %+v, %v; want %s", got, err, errs.NoLeader)
		}
	})
}
