package servecmd

import (
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/server"
)

// Bounds of the flags about the audit: a pebibyte at most.
const (
	auditMiBMax   = 1 << 20
	auditFilesMax = 1 << 10
)

// auditFlags are the flags of serve that are about the audit.
type auditFlags struct {
	dir     string
	spare   string
	fileMiB int64
	files   int
}

func (a *auditFlags) add(f *pflag.FlagSet) {
	f.StringVar(&a.dir, "audit-dir", "", "directory for the audit: every change and who asked for it; made if missing (default: no audit is kept)")
	f.StringVar(&a.spare, "default-audit-dir", "", "directory for the audit if nothing sets --audit-dir; a node that can't write it goes on, and the audit has a gap; not used beside an encrypted data directory")
	f.Int64Var(&a.fileMiB, "audit-file-mib", 64, "MiB after which the audit goes on in a new file")
	f.IntVar(&a.files, "audit-files", 16, "how many files of the audit are kept")
}

// apply checks the flags and hands them on. An audit that nobody asked for is the default
// of a package or an image: it gives way to what anybody said, and tells nothing of what
// somebody wants encrypted.
func (a *auditFlags) apply(f *pflag.FlagSet, c *server.Config) error {
	if a.fileMiB < 1 || a.fileMiB > auditMiBMax {
		return cmdutil.Usagef("audit-file-mib: %d is not from 1 to %d", a.fileMiB, auditMiBMax)
	}
	if a.files < 1 || a.files > auditFilesMax {
		return cmdutil.Usagef("audit-files: %d is not from 1 to %d", a.files, auditFilesMax)
	}
	c.AuditDir, c.AuditFileBytes, c.AuditFiles = a.dir, a.fileMiB<<20, a.files
	if !f.Changed("audit-dir") && c.EncryptionKeyFile == "" && c.EncryptionKeys == nil {
		c.AuditDir, c.AuditSpare = a.spare, true
	}
	return nil
}
