package roster

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

func TestSurveyFindsLatestConfiguration(t *testing.T) {
	onSite(t, members("abcd", ""), func(t *testing.T, s site, a *testNode) {
		want := members("abc", "d")
		s.reconfigure("bcd", members("ab", "cd"))
		s.reconfigure("c", want)
		s.each("bc", func(n *testNode) { n.lastTerm++ })
		s["d"].lastIndex += 100
		for range 20 { // the responses are compared in any order
			if diff := cmp.Diff(want, a.roster.survey(a.servers).latest); diff != "" {
				t.Fatalf("the latest configuration differs (-want +got):\n%s", diff)
			}
		}
	})
}

// An older version does not report its members, so a longer log there may have others.
func TestLongerLogOfOlderVersionOutdatesCopy(t *testing.T) {
	onSite(t, members("a", ""), func(t *testing.T, _ site, a *testNode) {
		for last, want := range map[uint64]bool{a.lastIndex: false, a.lastIndex + 1: true} {
			result := &survey{respondents: map[string]respondent{"b@1": {hello: peer.Hello{Last: last}}}}
			a.roster.findLatest(result)
			if result.outdated != want {
				t.Errorf("a log that ends at %d: outdated = %t, want %t", last, result.outdated, want)
			}
		}
	})
}

func TestOwnAliasIsNoAnsweredJoinAddress(t *testing.T) {
	onSite(t, members("ab", ""), func(_ *testing.T, s site, a *testNode) {
		s["alias"] = a
		a.join = []string{"alias", "x"}
		a.restartAsCopy()
		a.request(awaitsAllVoters)
	})
}

// One name may stand for several nodes, or for the IPv4 and IPv6 addresses of one.
func TestSilentAddressesOfOneName(t *testing.T) {
	onSite(t, members("ab", ""), func(t *testing.T, s site, a *testNode) {
		s["192.0.2.1:1"] = s["b"]
		a.roster.Join = []string{"peers:1"}
		a.roster.LookUpHost = func(context.Context, string) ([]string, error) {
			return []string{"192.0.2.1", "192.0.2.2", "2001:db8::1", "127.0.0.1"}, nil
		}
		if got, want := a.roster.survey(a.servers).joinSilent, []string{"192.0.2.2:1"}; !slices.Equal(got, want) {
			t.Errorf("got the silent addresses %v, want %v", got, want)
		}
		s["b"].disconnect()
		if got := a.roster.survey(a.servers).joinSilent; len(got) != 4 {
			t.Errorf("got the silent addresses %v without the node, want all four", got)
		}
	})
}

// A rebuild would take the place of the successor.
func TestOldMachineDoesNotDisplaceSuccessor(t *testing.T) {
	onSite(t, members("abc", ""), func(t *testing.T, s site, a *testNode) {
		latest := append(members("bc", ""), raft.Server{ID: "a@2", Address: "x"})
		s.reconfigure("bc", latest)
		a.restart()
		a.request(awaitsLeader)
		successor := s.add(t, "a@2", "x", latest)
		a.restartAsCopy()
		a.request(awaitsLeader)
		successor.disconnect() // the copy may have replaced its directory
		a.request(outdated)
	})
}
