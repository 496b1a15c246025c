package integration

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

// The endpoints belong to two clusters, as after a restore while the old nodes still
// run. The client uses only the cluster that responded first.
func TestClientIsPinnedToOneCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, other := clienttest.InMemory(), clienttest.InMemory()
		other.URL = "http://other.test:80"
		other.Node.API = other.URL
		both := &fakeCluster{}
		both.add(first)
		both.add(other)
		first.Node.Cluster, other.Node.Cluster = "first", "other"
		c, err := client.New([]string{first.URL, other.URL}, client.WithHTTPClient(&http.Client{Transport: both}))
		if err != nil {
			t.Fatal(err)
		}
		create := func(name string) error {
			_, err := c.CreateProvider(t.Context(), wire.CreateProvider{Name: name})
			return err
		}
		if err := create("one"); err != nil {
			t.Fatal(err)
		}
		first.Next(clienttest.NotApplied, clienttest.LostRequest, clienttest.LostAnswer)
		if err := create("two"); err != nil {
			t.Fatal(err)
		}
		if n := other.Node.View().Tree.NumProviders(); n != 0 {
			t.Errorf("the other cluster has %d providers", n)
		}
		if n := first.Node.View().Tree.NumProviders(); n != 2 {
			t.Errorf("the first cluster has %d providers, want 2", n)
		}
		// A node selected with WithEndpoint may belong to any cluster.
		seen, err := c.Cluster(client.WithEndpoint(t.Context(), other.URL))
		if err != nil || seen.ClusterID != "other" {
			t.Errorf("the other node says %+v, %v", seen, err)
		}

		// No node of the pinned cluster remains.
		first.Node.Cluster = "other"
		err = create("three")
		if client.CodeOf(err) != wire.CodeClusterMismatch || !client.IsRejected(err) ||
			!strings.Contains(err.Error(), "belongs to cluster other, but this client is bound to cluster first") {
			t.Errorf("error %v", err)
		}
		if n := other.Node.View().Tree.NumProviders() + first.Node.View().Tree.NumProviders(); n != 2 {
			t.Errorf("%d providers, want 2", n)
		}
	})
}

// After a restore, a node that stays down must not hide that the cluster was replaced.
func TestReplacedClusterWithNodeDown(t *testing.T) {
	t.Parallel()
	a, b := clienttest.New(t), clienttest.New(t)
	a.Node.Cluster, b.Node.Cluster = "first", "first"
	down := "http://" + unreachable(t)
	c, err := client.New([]string{a.URL, b.URL, down})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Traits(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.Node.Cluster, b.Node.Cluster = "restored", "restored"
	if _, err := c.Traits(t.Context()); client.CodeOf(err) != wire.CodeClusterMismatch {
		t.Errorf("got %v, want %s", err, wire.CodeClusterMismatch)
	}
}
