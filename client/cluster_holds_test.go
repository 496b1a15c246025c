package client

import (
	"fmt"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func startHold(c *Client, o HoldOptions) *Held {
	h := c.newHeld(o, wire.Chosen{Consumer: "cccccccc-0000-4000-8000-000000000001"}, c.renewer.now(), 0)
	c.renewer.add(h)
	return h
}

// The cluster has moved away from its first address, where a backup is then restored. The old nodes are switched off.
func TestHolderFollowsBeforeItsLeaseEnds(t *testing.T) {
	for _, lease := range []time.Duration{5 * time.Second, 10 * time.Second, 30 * time.Second} {
		for _, client := range []string{"has decided to stay", "has not noticed", "has no cache"} {
			t.Run(fmt.Sprint(lease, " ", client), func(t *testing.T) {
				onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
					if client == "has no cache" {
						n.dir = ""
					}
					n.set("a b c d", fakeMember{"one", "b", "b c d"})
					c := n.client("a")
					n.wantCall(c, "a")
					n.set("a", fakeMember{"two", "a", "a"})
					if client == "has decided to stay" {
						c = n.client("a")
					}
					if _, err := n.call(c); err != nil {
						t.Fatal(err)
					}
					h := startHold(c, HoldOptions{Lease: lease, Persistent: true})
					defer h.Abandon()
					n.set("b c d", fakeMember{})
					time.Sleep(2 * lease)
					if err := h.Err(); err != nil || c.PinnedCluster() != "two" {
						t.Errorf("got the hold's error %v in the cluster %q, want none in the restored one", err, c.PinnedCluster())
					}
				})
			})
		}
	}
}

func TestOverdueHolderStays(t *testing.T) {
	for name, test := range map[string]struct {
		endpoints string
		others    fakeMember
	}{
		"its cluster elects a leader":      {"a", fakeMember{"one", electing, "b c"}},
		"most of its endpoints are silent": {"a b c", fakeMember{}},
	} {
		t.Run(name, func(t *testing.T) {
			onFakeNetwork(t, func(t *testing.T, n *fakeNetwork) {
				n.set("a b c", fakeMember{"one", "b", "b c"})
				c := n.client(test.endpoints)
				n.wantCall(c, "a")
				h := startHold(c, HoldOptions{Lease: 30 * time.Second, Persistent: true, Fenced: true})
				defer h.Abandon()
				n.set("a", fakeMember{"two", "a", "a"})
				n.set("b c", test.others)
				time.Sleep(29 * time.Second)
				if got := c.PinnedCluster(); got != "one" {
					t.Errorf("got the cluster %q, want the client to stay with its own", got)
				}
			})
		})
	}
}
