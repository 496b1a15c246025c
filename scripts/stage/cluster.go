package stage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/transport/wire"
)

// Timeouts and intervals.
const (
	// WaitTimeout limits waits for something that a healthy cluster does within seconds.
	WaitTimeout = 60 * time.Second
	// RequestTimeout limits a request to one node.
	RequestTimeout = time.Second
	pollInterval   = 50 * time.Millisecond
)

// Cluster is a Fleet with a client and helpers that wait for cluster states.
type Cluster struct {
	Fleet
	// Client uses all nodes' endpoints, including those of stopped nodes.
	Client *client.Client
	// Member records, by node, whether it belongs to the cluster.
	Member []bool
}

// NewCluster returns a cluster whose members are the first nodes of f. It starts none.
func NewCluster(f Fleet, nodes int, options ...client.Option) (*Cluster, error) {
	c := &Cluster{Fleet: f, Member: make([]bool, f.Len())}
	for i := range nodes {
		c.Member[i] = true
	}
	var err error
	c.Client, err = client.New(c.Endpoints(), append([]client.Option{
		client.WithTimeout(10 * time.Second), client.WithAttemptTimeout(2 * time.Second),
		client.WithBackoff(20*time.Millisecond, 250*time.Millisecond),
	}, options...)...)
	return c, err
}

// StartCluster opens a fleet, starts the members and waits until they are healthy. On error, nothing is
// left running.
func StartCluster(ctx context.Context, config Config) (_ *Cluster, err error) {
	f, err := Open(config)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	c, err := NewCluster(f, config.Nodes, config.Client...)
	if err != nil {
		return nil, err
	}
	for _, n := range c.Members() {
		if err := c.Start(n); err != nil {
			return nil, err
		}
	}
	return c, c.WaitHealthy(ctx, WaitTimeout)
}

// End stops all nodes gracefully and closes the fleet.
func (c *Cluster) End(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), WaitTimeout)
	defer cancel()
	return errors.Join(c.StopAll(ctx), c.Close())
}

// StopAll stops all nodes gracefully and concurrently, and waits for them.
func (c *Cluster) StopAll(ctx context.Context) error {
	failed := make([]error, c.Len())
	var wait sync.WaitGroup
	for i := range failed {
		if c.Running(i) {
			wait.Go(func() { failed[i] = c.Stop(ctx, i) })
		}
	}
	wait.Wait()
	return errors.Join(failed...)
}

// Close implements Fleet.
func (c *Cluster) Close() error {
	c.Client.Close()
	return c.Fleet.Close()
}

// Endpoints returns the URLs of all nodes, including spares.
func (c *Cluster) Endpoints() []string {
	all := make([]string, c.Len())
	for i := range all {
		all[i] = c.Endpoint(i)
	}
	return all
}

// Members returns the nodes that belong to the cluster.
func (c *Cluster) Members() []int {
	var all []int
	for i, member := range c.Member {
		if member {
			all = append(all, i)
		}
	}
	return all
}

// Status returns one node's view of the cluster.
func (c *Cluster) Status(ctx context.Context, node int) (wire.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	return c.Client.Cluster(client.WithEndpoint(ctx, c.Endpoint(node)))
}

// Until polls condition until it returns nil. On timeout it returns the last error.
func Until(ctx context.Context, timeout time.Duration, condition func() error) error {
	deadline := time.Now().Add(timeout)
	for {
		err := condition()
		if err == nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", timeout, err)
		}
		time.Sleep(pollInterval)
	}
}

// WaitHealthy waits until every member follows the same leader and has applied everything that was
// committed when the wait began.
func (c *Cluster) WaitHealthy(ctx context.Context, timeout time.Duration) error {
	target := uint64(0)
	for _, i := range c.Members() {
		if c.Running(i) {
			if s, err := c.Status(ctx, i); err == nil {
				target = max(target, s.Commit)
			}
		}
	}
	return Until(ctx, timeout, func() error {
		leader := ""
		for _, i := range c.Members() {
			if !c.Running(i) {
				return fmt.Errorf("%s is not running: %s", c.Name(i), c.LogTail(i))
			}
			s, err := c.Status(ctx, i)
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", c.Name(i), err)
			case s.LeaderID == "":
				return fmt.Errorf("%s has no leader", c.Name(i))
			case leader != "" && leader != s.LeaderID:
				return fmt.Errorf("%s follows %s, another node %s", c.Name(i), s.LeaderID, leader)
			case s.Applied < target:
				return fmt.Errorf("%s has applied %d of %d", c.Name(i), s.Applied, target)
			}
			leader = s.LeaderID
		}
		return nil
	})
}

// Ready waits until nodes are ready for clients.
func (c *Cluster) Ready(ctx context.Context, timeout time.Duration, nodes ...int) error {
	return Until(ctx, timeout, func() error {
		for _, i := range nodes {
			if !c.Running(i) {
				return fmt.Errorf("%s is not running: %s", c.Name(i), c.LogTail(i))
			}
			reqCtx, cancel := context.WithTimeout(ctx, RequestTimeout)
			err := local.Ready(reqCtx, strings.TrimPrefix(c.Endpoint(i), "http://"))
			cancel()
			if err != nil {
				return fmt.Errorf("%s is not ready: %w", c.Name(i), err)
			}
		}
		return nil
	})
}

// Voters waits until the cluster has n members, all of them healthy voters.
func (c *Cluster) Voters(ctx context.Context, n int) error {
	return Until(ctx, WaitTimeout, func() error {
		s, err := c.Client.Members(ctx)
		if err != nil {
			return err
		}
		for _, m := range s.Members {
			if !m.Healthy || m.Role != "voter" {
				return fmt.Errorf("%s (%s): %s", m.ID, m.Role, m.Error)
			}
		}
		if len(s.Members) != n {
			return fmt.Errorf("the cluster has %d members, want %d", len(s.Members), n)
		}
		return nil
	})
}

// Leader waits for a leader and returns it. If several nodes claim to lead, it returns the one with the
// highest term.
func (c *Cluster) Leader(ctx context.Context) (leader int, err error) {
	err = Until(ctx, WaitTimeout, func() error {
		term := uint64(0)
		found := false
		for _, i := range c.Members() {
			if !c.Running(i) {
				continue
			}
			if s, err := c.Status(ctx, i); err == nil && s.State == "leader" && s.Term > term {
				leader = i
				term = s.Term
				found = true
			}
		}
		if !found {
			return errors.New("there is no leader")
		}
		return nil
	})
	return leader, err
}

// Digest waits until all members are at the same index and returns their digest. It fails if the
// digests differ.
func (c *Cluster) Digest(ctx context.Context) (all wire.Digest, err error) {
	var mismatch error
	err = Until(ctx, WaitTimeout, func() error {
		for i, n := range c.Members() {
			reqCtx, cancel := context.WithTimeout(ctx, RequestTimeout)
			d, err := c.Client.Digest(client.WithConsistency(client.WithEndpoint(reqCtx, c.Endpoint(n)), wire.Stale))
			cancel()
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", c.Name(n), err)
			case i == 0:
				all = d
			case d.Index != all.Index:
				return fmt.Errorf("%s is at index %d, another node at %d", c.Name(n), d.Index, all.Index)
			case d.Digest != all.Digest:
				mismatch = fmt.Errorf("at index %d %s has the digest %s, another node %s", d.Index, c.Name(n), d.Digest, all.Digest)
				return nil // retrying cannot fix this
			}
		}
		return nil
	})
	return all, errors.Join(err, mismatch)
}
