package server

import (
	"context"

	"github.com/treenode/treenode/cluster/disk"
	"github.com/treenode/treenode/cmd/treenode/internal/node/autobackup"
)

// newBackups returns the keeper of the automatic backups, or nil if they are off.
func newBackups(c Config, keys *keyManager) *autobackup.Keeper {
	if c.BackupDir == "" {
		return nil
	}
	return autobackup.New(autobackup.Config{
		Disk:               disk.Disk{Dir: c.BackupDir, Reserve: c.DiskReserve, ReadSpace: disk.SpaceOf},
		NodeID:             c.NodeID,
		Keys:               keys.ringOrNil(),
		AwaitAdministrator: c.storedTokens != nil && c.storedTokens.hasFoundingUsers,
		Version:            c.Version,
		Logger:             c.Logger.Named("backup"),
	})
}

// startBackups runs k until ctx is done. k may be nil.
func (s *Server) startBackups(ctx context.Context, k *autobackup.Keeper) {
	if k == nil {
		return
	}
	s.backupsDone = make(chan struct{})
	go func() {
		defer close(s.backupsDone)
		k.Run(ctx, s.node)
	}()
}

// awaitBackups lets an interrupted backup remove its temporary file, unless ctx ends first.
func (s *Server) awaitBackups(ctx context.Context) {
	if s.backupsDone == nil {
		return
	}
	select {
	case <-s.backupsDone:
	case <-ctx.Done():
	}
}
