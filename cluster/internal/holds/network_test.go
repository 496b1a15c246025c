package holds

import (
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Heartbeats are staggered, so hosts cut off by a network fault go silent one by one. They must still
// stay in service, unlike a few dead hosts.
func TestNetworkFaultWithStaggeredHeartbeats(t *testing.T) {
	for _, c := range []struct{ hosts, dead, silent int }{{30, 12, 0}, {40, 12, 12}, {12, 9, 9}} {
		s, term, summary := tree.New(), newTerm(t.Context()), Silence{}
		apply := func(op tree.Op) {
			next, _, err := s.Apply(tree.Time(time.Hour.Microseconds()), tree.Txn{Ops: []tree.Op{op}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			s = next
		}
		for n := range c.hosts {
			apply(tree.CreateProvider{UUID: id(n + 1), Name: id(n + 1).String()})
		}
		for second := range 20 * 60 {
			term.clock.elapsed, term.clock.lastTick, term.responsive = time.Duration(second)*time.Second, time.Now(), true
			for n := range c.hosts {
				if (second+n)%60 == 0 && (n >= c.dead || second < 5*60) {
					term.recordHeartbeats([]Beat{{id(n + 1), 60}})
				}
			}
			var changes []tree.HeartbeatOf
			if changes, summary = term.hostChanges(s, tree.Time(time.Hour.Microseconds())); len(changes) > 0 {
				apply(tree.SetHeartbeats{Heartbeats: changes})
			}
		}
		if summary.Hosts != c.dead || summary.Of != c.hosts {
			t.Errorf("the summary counts %d of %d hosts, want %d of %d", summary.Hosts, summary.Of, c.dead, c.hosts)
		}
		if want := c.silent == 0; summary.InService != want || summary.Since.IsZero() {
			t.Errorf("got the summary %+v, want InService %t and a time", summary, want)
		}
		silent := 0
		for p := range s.Heartbeats() {
			if s.Service().IsOut(p) {
				silent++
			}
		}
		if silent != c.silent {
			t.Errorf("of %d hosts %d are gone, and %d out of service, want %d", c.hosts, c.dead, silent, c.silent)
		}
	}
}
