package cloud

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/aggregates"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/placement/v1/resourceproviders"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
)

// exitTerminated is the exit code of "treenode run" if SIGTERM ended its command.
const exitTerminated = 128 + int(syscall.SIGTERM)

// restoreAndRepair restores a backup that misses some of Nova's changes, and follows the manual.
// Meanwhile a native job holds a CPU of one of Nova's hosts, which Nova's audit takes for an orphan.
func (s *cloud) restoreAndRepair(ctx context.Context) error {
	if err := s.start("job", s.operatorEnv(), s.treenode, "run", "--below", hosts[0], "--cpus", "1", "--lease", "10m",
		"--run-dir", s.path("run"), "--", "sleep", "1h"); err != nil {
		return err
	}
	if err := s.awaitConsistent(ctx, 1); err != nil {
		return err
	}
	since := time.Now()
	archive := s.path("backup.archive")
	if err := run(ctx, s.operatorEnv(), s.treenode, "backup", archive); err != nil {
		return err
	}
	if err := s.changeServers(ctx); err != nil {
		return err
	}
	aggregate, err := aggregates.Create(ctx, s.nova, aggregates.CreateOpts{Name: "after-backup"}).Extract()
	if err != nil {
		return err
	}
	if err := aggregates.AddHost(ctx, s.nova, aggregate.ID, aggregates.AddHostOpts{Host: hosts[0]}).Err; err != nil {
		return err
	}
	if err := s.restore(ctx, archive); err != nil {
		return err
	}
	if s.checkAllocations(ctx, 1) == nil {
		return errors.New("the restored claims are right without a repair")
	}
	if err := s.repair(ctx, since); err != nil {
		return err
	}
	// Nothing is polled here: the claims must be right when the last command has ended.
	return errors.Join(s.checkAllocations(ctx, 1), s.checkAggregate(ctx, aggregate.UUID, hosts[0]), s.endJob())
}

// changeServers makes one change of each kind that outdates a claim. One server migrates, one is deleted,
// and one is new. Another is resized and returns to its host, so that only its amounts differ.
func (s *cloud) changeServers(ctx context.Context) error {
	all, err := s.servers(ctx)
	if err != nil {
		return err
	}
	resized, migrated, deleted := all[3], all[4], all[5] // moveServers has used the first three
	made, err := s.boot(ctx, 1)
	if err != nil {
		return err
	}
	if err := errors.Join(
		servers.Resize(ctx, s.nova, resized.ID, servers.ResizeOpts{FlavorRef: big}).ExtractErr(),
		servers.Migrate(ctx, s.nova, migrated.ID).ExtractErr(),
		servers.Delete(ctx, s.nova, deleted.ID).ExtractErr(),
	); err != nil {
		return err
	}
	for _, server := range []servers.Server{resized, migrated} {
		if err := s.confirmMove(ctx, server); err != nil {
			return err
		}
	}
	back := servers.LiveMigrateOpts{Host: &resized.Host, BlockMigration: new(bool)}
	if err := servers.LiveMigrate(ctx, s.nova, resized.ID, back).ExtractErr(); err != nil {
		return err
	}
	if err := s.awaitStatus(ctx, resized.ID, "ACTIVE", func(host string) bool { return host == resized.Host }); err != nil {
		return err
	}
	if _, err := s.awaitActive(ctx, made, 1); err != nil {
		return err
	}
	return s.awaitConsistent(ctx, 1)
}

// confirmMove waits until a server has left its host, and confirms the resize or migration.
func (s *cloud) confirmMove(ctx context.Context, before servers.Server) error {
	moved := func(host string) bool { return host != before.Host }
	if err := s.awaitStatus(ctx, before.ID, "VERIFY_RESIZE", moved); err != nil {
		return err
	}
	if err := servers.ConfirmResize(ctx, s.nova, before.ID).ExtractErr(); err != nil {
		return err
	}
	return s.awaitStatus(ctx, before.ID, "ACTIVE", moved)
}

// restore replaces the data of all nodes with the archive, and waits until the proxy reaches them again.
func (s *cloud) restore(ctx context.Context, archive string) error {
	if err := s.nodes.StopAll(ctx); err != nil {
		return err
	}
	for i := range s.nodes.Len() {
		if err := s.nodes.Wipe(i); err != nil {
			return err
		}
	}
	if err := run(ctx, nil, s.treenode, "restore", archive, "--node-id", s.nodes.Name(0), "--data-dir", s.nodes.DataDir(0)); err != nil {
		return err
	}
	// A client refuses to switch to another cluster, so the restored one needs a new client.
	restored, err := stage.NewCluster(s.nodes.Fleet, s.nodes.Len(), client.WithToken(s.token))
	if err != nil {
		return err
	}
	s.nodes.Client.Close()
	s.nodes = restored
	for i := range s.nodes.Len() {
		if err := s.nodes.Start(i); err != nil {
			return err
		}
	}
	if err := s.nodes.Voters(ctx, s.nodes.Len()); err != nil {
		return err
	}
	return s.until(ctx, func() error {
		_, err := s.claimed(ctx)
		return err
	})
}

// checkAggregate checks that host is the only provider in the aggregate.
func (a *apis) checkAggregate(ctx context.Context, uuid, host string) error {
	pager := resourceproviders.List(a.placement, resourceproviders.ListOpts{MemberOf: uuid})
	members, err := list(ctx, pager, resourceproviders.ExtractResourceProviders)
	if err != nil {
		return err
	}
	if len(members) != 1 || members[0].Name != host {
		return fmt.Errorf("the aggregate has the providers %v, want only %s", members, host)
	}
	return nil
}

// endJob ends the native job, and fails if something else has stopped it before.
func (s *cloud) endJob() error {
	if err := s.checkRunning(); err != nil {
		return err
	}
	job := s.running["job"]
	if err := job.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	<-job.exited
	delete(s.running, "job")
	if code := job.cmd.ProcessState.ExitCode(); code != exitTerminated {
		return fmt.Errorf("the job has ended with %s, want the exit code %d", job.cmd.ProcessState, exitTerminated)
	}
	return nil
}
