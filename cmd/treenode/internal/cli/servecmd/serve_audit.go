package servecmd

import (
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/server"
)

// Limits of the audit flags. Together they allow one pebibyte.
const (
	maxAuditFileMiB = 1 << 20
	maxAuditFiles   = 1 << 10
)

// auditFlags holds the audit flags of serve.
type auditFlags struct {
	dir        string
	defaultDir string
	fileMiB    int64
	files      int
}

func (a *auditFlags) add(f *pflag.FlagSet) {
	f.StringVar(&a.dir, "audit-dir", "", "directory for the audit: every change and who asked for it; made if missing (default: no audit is kept)")
	f.StringVar(&a.defaultDir, "default-audit-dir", "", "directory for the audit if nothing sets --audit-dir; a node that can't write it goes on, and the audit has a gap; not used beside an encrypted data directory")
	f.Int64Var(&a.fileMiB, "audit-file-mib", 64, "MiB after which the audit goes on in a new file")
	f.IntVar(&a.files, "audit-files", 16, "how many files of the audit are kept")
}

// apply validates the flags and stores them in c. --default-audit-dir is set by packages and
// images, not by the operator. So --audit-dir overrides it, and it is ignored with encryption,
// where it would leak data.
func (a *auditFlags) apply(f *pflag.FlagSet, c *server.Config) error {
	if a.fileMiB < 1 || a.fileMiB > maxAuditFileMiB {
		return cmdutil.Usagef("audit-file-mib: %d is not from 1 to %d", a.fileMiB, maxAuditFileMiB)
	}
	if a.files < 1 || a.files > maxAuditFiles {
		return cmdutil.Usagef("audit-files: %d is not from 1 to %d", a.files, maxAuditFiles)
	}
	c.AuditDir, c.AuditFileBytes, c.AuditFiles = a.dir, a.fileMiB<<20, a.files
	if !f.Changed("audit-dir") && c.EncryptionKeyFile == "" && c.EncryptionKeys == nil {
		c.AuditDir, c.AuditSpare = a.defaultDir, true
	}
	return nil
}
