package replica

import (
	"testing"
)

func TestJoinEntryIsOnlyEntryThatAddsServer(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		b := leader.addNonvoter("b")
		check := func(when string, want uint64) {
			t.Helper()
			if got, _, err := b.JoinEntry(); got != want || err != nil {
				t.Errorf("JoinEntry() %s = %d, %v; want %d", when, got, err, want)
			}
		}
		check("after the join", leader.LastIndex())
		must(t, leader.AddVoter(b.self()))
		b.awaitIndex(leader.LastIndex())
		check("after the next configuration", 0)
	})
}

// A server whose join counts as undone may join again, even if it was removed.
func TestIsJoinUndone(t *testing.T) {
	withLeader(t, func(t *testing.T, leader *testServer) {
		leader.addNonvoter("b")
		joined, term := leader.LastIndex(), leader.CurrentTerm()
		last := leader.write()
		check := func(name string, index, term uint64, want bool) {
			t.Helper()
			if got := leader.IsJoinUndone(index, term); got != want {
				t.Errorf("%s: IsJoinUndone() = %t, want %t", name, got, want)
			}
		}
		check("a committed entry", joined, term, false)
		check("replaced by a later term", joined, term-1, true)
		check("replaced by an earlier term", joined, term+1, true)
		check("after an entry of a later term", last+1, term-1, true)
		check("an entry of a later leader", last+1, term+1, false)
		must(t, leader.Snapshot())
		check("compacted, before a configuration", joined-1, term, false)
		check("compacted, after all configurations", last, term-1, true)
		check("after the snapshot", last+1, term, false)
	})
}
