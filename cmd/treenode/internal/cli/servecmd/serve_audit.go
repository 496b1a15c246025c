package servecmd

import (
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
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
	f.StringVar(&a.dir, "audit-dir", "", "directory for the audit log of every change and who made it; created if missing "+
		"(default: no audit log)")
	cmdutil.AllowEmpty(f, "audit-dir") // it turns the default audit off
	f.StringVar(&a.defaultDir, "default-audit-dir", "", "audit directory to use if --audit-dir is not set; write errors leave a "+
		"gap instead of stopping the node; ignored if the data directory is encrypted")
	f.Int64Var(&a.fileMiB, "audit-file-mib", 64, "size in MiB at which a new audit file is started")
	f.IntVar(&a.files, "audit-files", 16, "number of audit files to keep")
}

// apply validates the flags and stores them in c. --default-audit-dir is set by packages and
// images, not by the operator. So --audit-dir overrides it, and it is ignored with encryption,
// where it would leak data.
func (a *auditFlags) apply(f *pflag.FlagSet, c *server.Config) error {
	if a.fileMiB < 1 || a.fileMiB > maxAuditFileMiB {
		return cmdutil.SettingErrorf("audit-file-mib", "%d must be from 1 to %d", a.fileMiB, maxAuditFileMiB)
	}
	if a.files < 1 || a.files > maxAuditFiles {
		return cmdutil.SettingErrorf("audit-files", "%d must be from 1 to %d", a.files, maxAuditFiles)
	}
	c.AuditDir = a.dir
	c.AuditFileBytes = a.fileMiB << 20
	c.AuditFiles = a.files
	if !f.Changed("audit-dir") && c.EncryptionKeyFile == "" && c.EncryptionKeys == nil {
		c.AuditDir = a.defaultDir
		c.AuditSpare = true
	}
	return nil
}
