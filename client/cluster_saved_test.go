package client

import (
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/memberfile"
)

func TestAnotherClusterAtAConfiguredEndpoint(t *testing.T) {
	ready, leaderless := fakeMember{"one", "b", "a b c"}, fakeMember{"one", electing, "a b c"}
	other, off := fakeMember{"two", "a", "a"}, fakeMember{}
	for name, test := range map[string]struct {
		a, b, c fakeMember
		want    string // the cluster that serves a new client, if any
	}{
		"the saved cluster runs":      {other, ready, ready, "one"},
		"the other lacks the token":   {fakeMember{foreignCluster, "a", "a"}, ready, ready, "one"},
		"the saved cluster elects":    {other, leaderless, leaderless, ""},
		"most members were replaced":  {other, ready, off, "one"},
		"one member has survived":     {other, leaderless, off, "two"},
		"all other members are off":   {other, off, off, "two"},
		"all members have a new copy": {other, other, other, "two"},
	} {
		t.Run(name, func(t *testing.T) {
			onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
				n.set("a", fakeMember{"one", "a", "a b c"})
				running := n.client("a")
				n.wantCall(running, "a")
				n.set("a", test.a)
				n.set("b", test.b)
				n.set("c", test.c)
				follows := test.want == "two"

				c := n.client("a")
				var warned atomic.Bool
				c.onOtherCluster = func(string, string) { warned.Store(true) }
				start := time.Now()
				_, err := n.call(c)
				if c.PinnedCluster() != test.want || (err == nil) != (test.want != "") || warned.Load() == follows {
					t.Errorf("got the cluster %q, %v and warned=%t; want %q, and a warning if it stays", c.PinnedCluster(), err, warned.Load(), test.want)
				}
				if took := time.Since(start); err == nil && took > maxSurveyTime {
					t.Errorf("the call took %v of virtual time, want at most %v", took, maxSurveyTime)
				}
				if _, err := n.call(running); (CodeOf(err) == CodeClusterMismatch) != follows {
					t.Errorf("the running client: got %v, want a mismatch only if a new client follows", err)
				}
				if !follows {
					n.wantSaved("a", "a b c")
				}
			})
		})
	}
}

func TestProbesOfAnotherClusterKeepTheCache(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a b c", fakeMember{"one", "b", "b c"})
		n.wantCall(n.client("a"), "a")
		n.set("a", fakeMember{"two", "a", "a"})
		if _, err := n.client("a").Cluster(WithEndpoint(t.Context(), "https://a")); err != nil {
			t.Fatal(err)
		}
		for range 3 { // the later clients skip a, and probe it
			c := n.client("a")
			if _, err := n.call(c); err != nil || c.PinnedCluster() != "one" {
				t.Fatalf("got %v from the cluster %q, want success from the saved one", err, c.PinnedCluster())
			}
			n.wantSaved("a", "b c")
		}
	})
}

func TestMemberSourceFindsTheSavedCluster(t *testing.T) {
	for _, atFirstNode := range []fakeMember{{}, {"two", "a", "a"}} {
		onFakeNetwork(t, func(_ *testing.T, n *fakeNetwork) {
			n.set("a", fakeMember{"one", "a", "a"})
			n.wantCall(n.client("a"), "a")
			n.set("a", atFirstNode)
			n.set("b", fakeMember{"one", "b", "b"})
			c := n.client("a")
			c.memberSource = func(string) (string, []string) { return "one", urlsOf("b") }
			n.wantCall(c, "a b")
			n.wantSaved("a", "b")
		})
	}
}

func TestRetriesKeepTheDecisionToStay(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a b c"})
		n.wantCall(n.client("a"), "a")
		n.set("a", fakeMember{"two", "a", "a"})
		n.set("b c", fakeMember{"one", electing, "a b c"})
		c := n.client("a")
		c.onOtherCluster = func(string, string) { n.set("b c", fakeMember{}) }
		if tried, err := n.call(c); err == nil {
			t.Fatalf("got success after %q, want the call to wait for the saved cluster", tried)
		}
		time.Sleep(minStayTime)
		if _, err := n.call(c); err != nil || c.PinnedCluster() != "two" {
			t.Errorf("later: got %v from the cluster %q, want success from the new one", err, c.PinnedCluster())
		}
	})
}

func TestASlowSurveyKeepsAClusterThatHasJustResponded(t *testing.T) {
	for _, skipsFirst := range []bool{false, true} {
		onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
			n.set("a b c", fakeMember{"one", "b", "b c"})
			n.wantCall(n.client("a"), "a")
			n.set("a", fakeMember{"two", "a", "a"})
			c := n.client("a")
			if _, err := n.call(c); err != nil {
				t.Fatal(err)
			}
			if skipsFirst { // the probe of a starts the first survey, and the members stall after they have served the call
				c = n.client("a")
				stalled := make(chan struct{})
				c.memberSource = func(string) (string, []string) { <-stalled; return "", nil }
				if _, err := n.call(c); err != nil {
					t.Fatal(err)
				}
				n.set("b c", fakeMember{})
				close(stalled)
			}
			n.set("b c", fakeMember{})
			if _, err := n.call(c); err == nil || CodeOf(err) == CodeClusterMismatch {
				t.Errorf("skipsFirst=%t: got %v, want the call to wait for the saved cluster", skipsFirst, err)
			}
			n.wantSaved("a", "b c")
			time.Sleep(minStayTime)
			if _, err := n.call(c); CodeOf(err) != CodeClusterMismatch {
				t.Errorf("skipsFirst=%t, later: got %v, want a mismatch", skipsFirst, err)
			}
		})
	}
}

// leaveSavedCluster lets a client save a cluster of three nodes, and replaces two of them. The third is switched off.
func (n *fakeNetwork) leaveSavedCluster() (cachePath string) {
	n.set("a", fakeMember{"one", "a", "a b c"})
	n.wantCall(n.client("a b"), "a")
	n.set("a b", fakeMember{"two", "a", "a b"})
	return memberfile.Path(n.dir, urlsOf("a b"))
}

// wantSwitch makes a call, which must succeed in the new cluster. The survey ends just as a hedged attempt is due,
// so the call may try either node.
func (n *fakeNetwork) wantSwitch(c *Client) {
	n.t.Helper()
	if _, err := n.call(c); err != nil || c.PinnedCluster() != "two" {
		n.t.Fatalf("got %v in the cluster %q, want success in the new one", err, c.PinnedCluster())
	}
}

func TestSwitchIsReportedOnce(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		path := n.leaveSavedCluster()
		c := n.client("a b")
		var got []string
		c.onSwitch = func(endpoint, saved string, members []string) {
			got = append(got, fmt.Sprint(endpoint, " ", saved, " ", members))
		}
		n.wantSwitch(c)
		n.wantSwitch(c)
		if want := []string{"https://a one [https://c]"}; !slices.Equal(got, want) {
			t.Errorf("got the reports %q, want %q", got, want)
		}
		if left := memberfile.Read(memberfile.LeftPath(path)); left.Cluster != "" {
			t.Errorf("got %+v for the next command, want nothing", left)
		}
	})
}

func TestUnreportedSwitchIsKeptForTheNextCommand(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		path := n.leaveSavedCluster()
		n.wantSwitch(n.client("a b"))
		want := memberfile.State{Cluster: "one", Members: urlsOf("c"), Preferred: "https://a"}
		if got := memberfile.Read(memberfile.LeftPath(path)); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestReadOnlyCacheOfAFormerClusterDelaysLittle(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		memberfile.MarkOutdated(n.leaveSavedCluster(), "one")
		start := time.Now()
		n.wantCall(n.client("a b"), "a a")
		if took := time.Since(start); took > briefSurveyTime {
			t.Errorf("the call took %v of virtual time, want at most %v", took, briefSurveyTime)
		}
	})
}

// An earlier command has left the cluster during a short outage.
func TestClusterThatIsBackGetsTheFullSurvey(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a", fakeMember{"one", "a", "a b c"})
		c := n.client("a")
		n.wantCall(c, "a")
		memberfile.MarkOutdated(c.cachePath(), "one")
		n.set("a", fakeMember{"two", "a", "a"})
		start := time.Now()
		c.stayOrFollow(t.Context(), c.endpoints.all[0], "two", true)
		if took := time.Since(start); took < maxSurveyTime {
			t.Errorf("the client waited %v of virtual time for its cluster, want %v", took, maxSurveyTime)
		}
	})
}

func TestNewLoginBeginsWithANodeOfTheSavedCluster(t *testing.T) {
	onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
		n.set("a b c", fakeMember{"one", "a", "a b c"})
		n.wantCall(n.client("a b c"), "a")
		n.set("a", fakeMember{"two", "a", "a"})
		n.set("b c", fakeMember{"one", "b", "a b c"})
		n.wantCall(n.client("a b c"), "a b")
		got, _ := memberfile.Read(memberfile.Path(n.dir, urlsOf("a b c"))).ForNewLogin(urlsOf("a b c"))
		if want := urlsOf("b c a"); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
