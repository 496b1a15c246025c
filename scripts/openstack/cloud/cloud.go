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
	// settles bounds what a control plane on a busy machine takes for one step.
	settles = 3 * time.Minute
	// many is how many servers are asked for at the same time.
	many = 30
)

// cloud is what operators do to a control plane.
type cloud struct {
	*plane
	*apis
	nodes *stage.Cluster
	made  int
}

// Play starts a control plane and uses it, in an empty directory. It is for the
// tree's root, where the handbook is. Python is the interpreter that has Nova. What
// it returns says what was played; the error is stage.ErrMissing where Debian's
// packages are.
func Play(ctx context.Context, treenode, python, dir string) (_ string, err error) {
	p, err := newPlane(treenode, python, dir)
	if err != nil {
		return "", err
	}
	defer func() {
		if err != nil && !errors.Is(err, stage.ErrMissing) && ctx.Err() == nil {
			err = fmt.Errorf("%w\n%s", err, p.troubles())
		}
		err = errors.Join(err, p.stopAll())
	}()
	s := &cloud{plane: p}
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
		{"three nodes behind haproxy, Glance, Nova", s.serve},
		{fmt.Sprintf("%d servers at once through haproxy", many), s.boots},
		{"resized, moved back, moved live", s.moves},
		{fmt.Sprintf("%d servers while the leader is killed", many), s.kills},
		{fmt.Sprintf("a new scheduler that asks a node itself, %d servers at once", many), s.schedulesAnew},
		{"all servers deleted", s.deletes},
	} {
		began := time.Now()
		if err := step.do(ctx); err != nil {
			return "", fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Printf("%4.0f s  %s\n", time.Since(began).Seconds(), step.name)
	}
	same, err := s.nodes.Digest(ctx)
	return fmt.Sprintf("%d servers of Nova's agreed with their allocations after each step, and the nodes with each other (digest %.12s)", s.made, same.Digest), err
}

func (s *cloud) begin(ctx context.Context) error {
	if err := s.unpack(ctx); err != nil {
		return err
	}
	if err := s.startStores(ctx); err != nil {
		return err
	}
	return s.install(ctx, func(ctx context.Context) error {
		return errors.Join(s.startKeystone(ctx), s.furnishKeystone(ctx))
	})
}

func (s *cloud) serve(ctx context.Context) error {
	provider, err := s.logIn(ctx)
	if err != nil {
		return err
	}
	s.nodes, err = stage.StartCluster(ctx, stage.Config{
		Program: s.treenode, Dir: s.Dir, Nodes: 3, Loopback: true,
		Args:   []string{"--auth", "keystone", "--auth-keystone-file", s.path("treenode.yaml"), "--trusted-proxies", "127.0.0.1"},
		Client: []client.Option{client.WithToken(provider.Token())},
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
	if s.apis, err = s.connect(ctx); err != nil {
		return err
	}
	return errors.Join(s.waitForHosts(ctx, s.nova), s.agrees(ctx, 0))
}

// agrees waits until Nova has told Placement of all that it did: it frees a place
// after the server has gone.
func (s *cloud) agrees(ctx context.Context, migrations int) error {
	return s.until(ctx, func() error { return s.agree(ctx, migrations) })
}

// boot asks for many servers, each by a request of its own, and returns their ids.
func (s *cloud) boot(ctx context.Context) (map[string]bool, error) {
	ids := make([]string, many)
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

// active waits until servers are, and counts on the way: for nil it is all there are.
func (s *cloud) active(ctx context.Context, which map[string]bool, enough int) (int, error) {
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

func (s *cloud) boots(ctx context.Context) error {
	made, err := s.boot(ctx)
	if err != nil {
		return err
	}
	if _, err := s.active(ctx, made, many); err != nil {
		return err
	}
	return s.agrees(ctx, 0)
}

// moves changes three servers at the same time: one gets a bigger flavor, one another
// host and then its old one again, and one moves while it runs.
func (s *cloud) moves(ctx context.Context) error {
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
		if err := s.becomes(ctx, wait.before.ID, wait.status, func(host string) bool { return host != wait.before.Host }); err != nil {
			return err
		}
	}
	if err := s.agrees(ctx, 2); err != nil { // the old places of two
		return err
	}
	if err := errors.Join(
		servers.ConfirmResize(ctx, s.nova, resized.ID).ExtractErr(),
		servers.RevertResize(ctx, s.nova, moved.ID).ExtractErr(),
		s.becomes(ctx, resized.ID, "ACTIVE", func(host string) bool { return host != resized.Host }),
		s.becomes(ctx, moved.ID, "ACTIVE", func(host string) bool { return host == moved.Host }),
	); err != nil {
		return err
	}
	return s.agrees(ctx, 0)
}

// becomes waits until a server has a status on a host that is right.
func (s *cloud) becomes(ctx context.Context, id, status string, right func(host string) bool) error {
	return s.until(ctx, func() error {
		now, err := servers.Get(ctx, s.nova, id).Extract()
		if err == nil && (now.Status != status || !right(now.Host)) {
			err = fmt.Errorf("%s is %s on %s (%s)", now.Name, now.Status, now.Host, now.Fault.Message)
		}
		return err
	})
}

// kills ends the leader when the first of many servers is there.
func (s *cloud) kills(ctx context.Context) error {
	leader, err := s.nodes.Leader(ctx)
	if err != nil {
		return err
	}
	made, err := s.boot(ctx)
	if err != nil {
		return err
	}
	before, err := s.active(ctx, made, 1)
	if err != nil {
		return err
	}
	if err := s.nodes.Kill(leader); err != nil {
		return err
	}
	if before == many {
		return errors.New("all servers were there before the leader was killed")
	}
	if _, err := s.active(ctx, made, many); err != nil {
		return err
	}
	if err := errors.Join(s.agrees(ctx, 0), s.nodes.Start(leader)); err != nil {
		return err
	}
	return s.nodes.WaitHealthy(ctx, stage.WaitTimeout)
}

// schedulesAnew starts Nova's scheduler again, which asks Placement for its versions
// and then forks: where the connection lived on, its workers would share it and read
// each other's answers. The first one asked haproxy, this one asks a node.
func (s *cloud) schedulesAnew(ctx context.Context) error {
	if err := s.stop("scheduler"); err != nil {
		return err
	}
	if err := s.write("scheduler.conf", "[placement]\nendpoint_override = "+s.nodes.Endpoint(0)+"\n"); err != nil {
		return err
	}
	if err := s.start("scheduler", nil, s.program("nova", "scheduler", "--config-file", s.path("scheduler.conf"))...); err != nil {
		return err
	}
	return s.boots(ctx)
}

func (s *cloud) deletes(ctx context.Context) error {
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
	return s.agrees(ctx, 0)
}
