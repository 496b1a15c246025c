package cloud

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"golang.org/x/sync/errgroup"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
)

const (
	// stepTimeout limits one step of the control plane on a busy machine.
	stepTimeout = 3 * time.Minute
	// bootCount is the number of servers requested concurrently.
	bootCount = 30
)

// cloud runs an operator's actions against a control plane.
type cloud struct {
	*controlPlane
	*apis
	nodes *stage.Cluster
	token string // the administrator's, for the client of nodes
	made  int
}

// Play starts a control plane in the empty directory dir, exercises it and returns a summary. It must
// run from the repository's root, because it reads the docs. python is the interpreter that has Nova.
// The error wraps stage.ErrMissing if Debian packages are missing.
func Play(ctx context.Context, treenode, python, dir string) (_ string, err error) {
	p, err := newControlPlane(treenode, python, dir)
	if err != nil {
		return "", err
	}
	defer func() {
		if err != nil && !errors.Is(err, stage.ErrMissing) && ctx.Err() == nil {
			err = fmt.Errorf("%w\n%s", err, p.recentErrors())
		}
		err = errors.Join(err, p.stopAll())
	}()
	s := &cloud{controlPlane: p}
	defer func() {
		if s.nodes != nil {
			err = errors.Join(err, s.nodes.End(ctx))
		}
	}()
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"database, message queue, Keystone", s.begin},
		{"three nodes behind haproxy, Glance, Nova", s.startServices},
		{fmt.Sprintf("%d servers at once through haproxy", bootCount), s.bootServers},
		{"resized, moved back, moved live", s.moveServers},
		{"backup, more changes, restore, the manual's repair", s.restoreAndRepair},
		{fmt.Sprintf("%d servers while the leader is killed", bootCount), s.bootWhileLeaderDies},
		{fmt.Sprintf("a new scheduler that calls a node directly, %d servers at once", bootCount), s.restartScheduler},
		{"all servers deleted", s.deleteServers},
	} {
		start := time.Now()
		if err := step.do(ctx); err != nil {
			return "", fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Printf("%4.0f s  %s\n", time.Since(start).Seconds(), step.name)
	}
	digest, err := s.nodes.Digest(ctx)
	return fmt.Sprintf("%d servers of Nova's agreed with their allocations after each step, and the nodes with each other (digest %.12s)", s.made, digest.Digest), err
}

func (s *cloud) begin(ctx context.Context) error {
	if err := s.unpack(ctx); err != nil {
		return err
	}
	if err := s.startStores(ctx); err != nil {
		return err
	}
	return s.install(ctx, func(ctx context.Context) error {
		return errors.Join(s.startKeystone(ctx), s.populateKeystone(ctx))
	})
}

func (s *cloud) startServices(ctx context.Context) error {
	provider, err := s.logIn(ctx)
	if err != nil {
		return err
	}
	s.token = provider.Token()
	s.nodes, err = stage.StartCluster(ctx, stage.Config{
		Program: s.treenode, Dir: s.Dir, Nodes: 3, Loopback: true,
		Args:   []string{"--auth", "keystone", "--auth-keystone-file", s.path("treenode.yaml"), "--trusted-proxies", "127.0.0.1"},
		Client: []client.Option{client.WithToken(s.token)},
	})
	if err != nil {
		return err
	}
	if err := s.startProxy(ctx, s.nodes); err != nil {
		return err
	}
	if err := s.serveNeutron(); err != nil {
		return err
	}
	if err := s.startCompute(ctx); err != nil {
		return err
	}
	s.apis, err = s.connect(ctx)
	if err != nil {
		return err
	}
	return errors.Join(s.waitForHosts(ctx, s.nova), s.awaitConsistent(ctx, 0))
}

// awaitConsistent waits until the allocations match Nova's servers. Nova frees an allocation only after
// the server is gone.
func (s *cloud) awaitConsistent(ctx context.Context, others int) error {
	return s.until(ctx, func() error { return s.checkAllocations(ctx, others) })
}

// boot creates count servers with concurrent requests and returns their IDs.
func (s *cloud) boot(ctx context.Context, count int) (map[string]bool, error) {
	ids := make([]string, count)
	requests, ctx := errgroup.WithContext(ctx)
	for i := range ids {
		s.made++
		name := fmt.Sprintf("server-%d", s.made)
		requests.Go(func() error {
			made, err := servers.Create(ctx, s.nova, servers.CreateOpts{Name: name, FlavorRef: small, ImageRef: s.image, Networks: "none"}, nil).Extract()
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			ids[i] = made.ID
			return nil
		})
	}
	if err := requests.Wait(); err != nil {
		return nil, err
	}
	all := map[string]bool{}
	for _, id := range ids {
		all[id] = true
	}
	return all, nil
}

// awaitActive waits until enough of the given servers (all, if nil) are active, and returns how many
// are.
func (s *cloud) awaitActive(ctx context.Context, which map[string]bool, enough int) (int, error) {
	active := 0
	var failed error
	err := s.until(ctx, func() error {
		all, err := s.servers(ctx)
		if err != nil {
			return err
		}
		active = 0
		for _, server := range all {
			switch {
			case which != nil && !which[server.ID]:
			case server.Status == "ACTIVE":
				active++
			case server.Status == "ERROR":
				failed = errors.Join(failed, fmt.Errorf("%s failed: %s", server.Name, server.Fault.Message))
			}
		}
		if failed == nil && active < enough {
			return fmt.Errorf("%d of %d servers are active", active, enough)
		}
		return nil
	})
	return active, errors.Join(err, failed)
}

func (s *cloud) bootServers(ctx context.Context) error {
	made, err := s.boot(ctx, bootCount)
	if err != nil {
		return err
	}
	if _, err := s.awaitActive(ctx, made, bootCount); err != nil {
		return err
	}
	return s.awaitConsistent(ctx, 0)
}

// moveServers concurrently resizes one server, migrates and reverts another, and live-migrates a third.
func (s *cloud) moveServers(ctx context.Context) error {
	all, err := s.servers(ctx)
	if err != nil {
		return err
	}
	resized, moved, live := all[0], all[1], all[2]
	if err := errors.Join(
		servers.Resize(ctx, s.nova, resized.ID, servers.ResizeOpts{FlavorRef: big}).ExtractErr(),
		servers.Migrate(ctx, s.nova, moved.ID).ExtractErr(),
		servers.LiveMigrate(ctx, s.nova, live.ID, servers.LiveMigrateOpts{BlockMigration: new(bool)}).ExtractErr(),
	); err != nil {
		return err
	}
	for _, wait := range []struct {
		before servers.Server
		status string
	}{{resized, "VERIFY_RESIZE"}, {moved, "VERIFY_RESIZE"}, {live, "ACTIVE"}} {
		if err := s.awaitStatus(ctx, wait.before.ID, wait.status, func(host string) bool { return host != wait.before.Host }); err != nil {
			return err
		}
	}
	if err := s.awaitConsistent(ctx, 2); err != nil { // two migrations hold their source allocations
		return err
	}
	if err := errors.Join(
		servers.ConfirmResize(ctx, s.nova, resized.ID).ExtractErr(),
		servers.RevertResize(ctx, s.nova, moved.ID).ExtractErr(),
		s.awaitStatus(ctx, resized.ID, "ACTIVE", func(host string) bool { return host != resized.Host }),
		s.awaitStatus(ctx, moved.ID, "ACTIVE", func(host string) bool { return host == moved.Host }),
	); err != nil {
		return err
	}
	return s.awaitConsistent(ctx, 0)
}

// awaitStatus waits until a server has the status on an acceptable host.
func (s *cloud) awaitStatus(ctx context.Context, id, status string, right func(host string) bool) error {
	return s.until(ctx, func() error {
		server, err := servers.Get(ctx, s.nova, id).Extract()
		if err == nil && (server.Status != status || !right(server.Host)) {
			err = fmt.Errorf("%s is %s on %s (%s)", server.Name, server.Status, server.Host, server.Fault.Message)
		}
		return err
	})
}

// bootWhileLeaderDies kills the leader once the first of many new servers is active.
func (s *cloud) bootWhileLeaderDies(ctx context.Context) error {
	leader, err := s.nodes.Leader(ctx)
	if err != nil {
		return err
	}
	made, err := s.boot(ctx, bootCount)
	if err != nil {
		return err
	}
	before, err := s.awaitActive(ctx, made, 1)
	if err != nil {
		return err
	}
	if err := s.nodes.Kill(leader); err != nil {
		return err
	}
	if before == bootCount {
		return errors.New("all servers were created before the leader was killed")
	}
	if _, err := s.awaitActive(ctx, made, bootCount); err != nil {
		return err
	}
	if err := errors.Join(s.awaitConsistent(ctx, 0), s.nodes.Start(leader)); err != nil {
		return err
	}
	return s.nodes.WaitHealthy(ctx, stage.WaitTimeout)
}

// restartScheduler restarts Nova's scheduler, this time pointed directly at a node instead of haproxy.
// The scheduler requests Placement's versions and then forks; if that connection stayed open, its
// workers would share it and read each other's responses.
func (s *cloud) restartScheduler(ctx context.Context) error {
	if err := s.stop("scheduler"); err != nil {
		return err
	}
	if err := s.write("scheduler.conf", "[placement]\nendpoint_override = "+s.nodes.Endpoint(0)+"\n"); err != nil {
		return err
	}
	if err := s.start("scheduler", nil, s.program("nova", "scheduler", "--config-file", s.path("scheduler.conf"))...); err != nil {
		return err
	}
	return s.bootServers(ctx)
}

func (s *cloud) deleteServers(ctx context.Context) error {
	all, err := s.servers(ctx)
	if err != nil {
		return err
	}
	for _, server := range all {
		if err := servers.Delete(ctx, s.nova, server.ID).ExtractErr(); err != nil {
			return err
		}
	}
	if err := s.until(ctx, func() error {
		left, err := s.servers(ctx)
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("%d servers are left", len(left))
		}
		return err
	}); err != nil {
		return err
	}
	return s.awaitConsistent(ctx, 0)
}
