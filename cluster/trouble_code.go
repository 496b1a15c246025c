package cluster

import (
	"cmp"
	"errors"
	"syscall"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/internal/replica"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/internal/fault"
)

// faultOf classifies the error that stopped a node. An error can have several causes, so the one that
// decides what an operator should do comes first.
func faultOf(err error) fault.Code {
	diskErr, isDisk := errors.AsType[*DiskError](err)
	divergence, diverged := errors.AsType[*Divergence](err)
	damage := datadir.AsCorruption(err)
	switch {
	case isDisk && (diskErr.ReadOnly || errors.Is(err, syscall.EROFS)):
		return fault.DiskReadOnly
	case errors.Is(err, syscall.EROFS):
		return fault.WriteReadOnly
	case errors.As(err, new(*audit.WriteError)), errors.As(err, new(*audit.CorruptionError)):
		return fault.AuditFailed
	case isDisk:
		return fault.DiskFull
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fault.WriteNoSpace
	case errors.As(err, new(*datadir.LostError)):
		return fault.DirectoryLost
	case fault.Marked(err) == fault.AwaitRecovery:
		return fault.AwaitRecovery
	case damage != nil && damage.Forgotten:
		return fault.RolledBack
	case errors.Is(err, fsm.ErrUnknownFormat):
		return fault.NewerFormat
	case fault.Marked(err) == fault.OnlyCopy:
		return fault.OnlyCopy
	case damage != nil, errors.Is(err, fsm.ErrSnapshot):
		return fault.Corrupt
	case errors.As(err, new(*logstore.StallError)), fault.Marked(err) == fault.DiskHung:
		return fault.DiskHung
	case errors.As(err, new(*logstore.WriteError)):
		return fault.WriteFailed
	case errors.As(err, new(*GivenUp)):
		return fault.Dissolved
	case errors.Is(err, replica.ErrRemoved):
		return fault.Removed
	case diverged && divergence.Agreed == datadir.Digest{}:
		return fault.NoMajority
	case diverged, errors.As(err, new(*fsm.Halt)):
		return fault.Halted
	case errors.Is(err, syscall.EADDRINUSE):
		return fault.AddressInUse
	case errors.Is(err, syscall.EACCES):
		return fault.PermissionDenied
	}
	return cmp.Or(fault.Marked(err), fault.Other)
}
