package holds

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

func (w *testCluster) addHost(n int) tree.UUID {
	w.t.Helper()
	w.apply(tree.CreateProvider{UUID: id(n), Name: id(n).String()})
	return id(n)
}

func (w *testCluster) wantSilent(what string, provider tree.UUID, want bool) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	p, _ := w.view.Tree.Find(tree.ByUUID(provider))
	if w.view.Tree.Service().IsOut(p) != want {
		w.t.Errorf("%s: silent %t, want %t", what, !want, want)
	}
}

func (n *node) sendHeartbeat(provider tree.UUID, every uint32) {
	n.t.Helper()
	if err := n.Beat(n.t.Context(), Beat{provider, every}); err != nil {
		n.t.Error(err)
	}
}

// A host goes out of service after three missed heartbeats, and returns a minute after they resume. A
// host whose agent stopped cleanly is not silent.
func TestSilentHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		time.Sleep(time.Millisecond)
		dies, lives, ends, none := w.addHost(1), w.addHost(2), w.addHost(3), w.addHost(4)
		for range 3 {
			for _, p := range []tree.UUID{dies, lives, ends} {
				b.sendHeartbeat(p, 10)
			}
			time.Sleep(10 * time.Second)
		}
		b.sendHeartbeat(ends, 0)
		calls := func(d time.Duration) {
			for ; d > 0; d -= 10 * time.Second {
				a.sendHeartbeat(lives, 10)
				time.Sleep(10 * time.Second)
			}
		}
		calls(20 * time.Second)
		w.wantSilent("after two missed calls", dies, false)
		a.depose()
		w.elect(b)
		calls(30 * time.Second)
		w.wantSilent("a new leader grants the full time", dies, false)
		revision := w.view.Tree.Revision()
		calls(20 * time.Second)
		w.wantSilent("after three", dies, true)
		calls(time.Hour)
		for what, p := range map[string]tree.UUID{"that calls": lives, "whose agent has ended": ends, "without an agent": none} {
			w.wantSilent("a host "+what, p, false)
		}
		if n := w.view.Tree.Revision(); n != revision+1 {
			t.Errorf("%d entries in an hour, want one", n-revision)
		}
		for range 5 {
			a.sendHeartbeat(dies, 10)
			w.wantSilent("heard again", dies, true)
			calls(10 * time.Second)
		}
		for range 3 {
			a.sendHeartbeat(dies, 10)
			calls(10 * time.Second)
		}
		w.wantSilent("heard for a minute", dies, false)
		b.depose()
	})
}

// The jobs of a silent host get a minute to take their resources back. Only heartbeats without a gap count for that
// minute, and not the time for which a new leader waits for the first.
func TestSilentHostReturnsUnderNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		early, late, flapping, dead := w.addHost(1), w.addHost(2), w.addHost(3), w.addHost(4)
		for _, host := range []tree.UUID{early, late, flapping, dead} {
			a.sendHeartbeat(host, 30)
		}
		time.Sleep(100 * time.Second)
		a.depose()
		w.elect(b)
		time.Sleep(scanInterval / 2)
		b.sendHeartbeat(flapping, 1)
		firstHeartbeat := map[tree.UUID]int{early: 0, late: 30, flapping: 20, dead: 1000}
		for second := 0; second <= 100; second += 5 {
			for host, first := range firstHeartbeat {
				w.wantSilent(fmt.Sprintf("after %d s, with heartbeats from %d s on", second, first), host, second <= first+60)
				if second >= first {
					b.sendHeartbeat(host, 5)
				}
			}
			time.Sleep(5 * time.Second)
		}
	})
}

// If many hosts go silent at once, a network fault is assumed and they stay in service.
func TestNetworkFaultThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, silent := range []int{9, 10, 20} {
			w := newTestCluster(t)
			a := w.join("a")
			w.elect(a)
			time.Sleep(time.Millisecond)
			for n := range 30 {
				w.addHost(n)
			}
			for range 10 {
				for n := range 30 {
					if n >= silent || time.Since(w.start) < 20*time.Second {
						a.sendHeartbeat(id(n), 10)
					}
				}
				time.Sleep(10 * time.Second)
			}
			want := silent
			if silent > 10 {
				want = 0
			}
			n := 0
			for _, heartbeat := range w.view.Tree.Heartbeats() {
				if heartbeat.SilentSince != 0 {
					n++
				}
			}
			if n != want {
				t.Errorf("%d of 30 are taken for silent where %d are, want %d", n, silent, want)
			}
			a.depose()
		}
	})
}

// Heartbeats of a removed host must not keep the status of the others from being written.
func TestRemovedHostHoldsUpNoOther(t *testing.T) {
	w, term := newTestCluster(t), newTerm(t.Context())
	host := w.addHost(1)
	term.recordHeartbeats([]Beat{{id(2), 10}, {host, 10}})
	got, _ := term.hostChanges(w.view.Tree, w.now())
	if want := (tree.HeartbeatOf{Provider: host, Every: 10}); len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want only %+v", got, want)
	}
}

// A leader that has stalled has yet to process the heartbeats that arrived meanwhile.
func TestStalledLeaderTakesNoHostOutOfService(t *testing.T) {
	w, term := newTestCluster(t), newTerm(t.Context())
	w.apply(tree.SetHeartbeats{Heartbeats: []tree.HeartbeatOf{{Provider: w.addHost(1), Every: 10}}})
	term.hostChanges(w.view.Tree, w.now())
	term.clock.elapsed += time.Minute
	for want, responsive := range []bool{false, true} {
		term.responsive = responsive
		if got, _ := term.hostChanges(w.view.Tree, w.now()); len(got) != want {
			t.Errorf("responsive: %t: got %+v, want %d silent hosts", responsive, got, want)
		}
	}
}
