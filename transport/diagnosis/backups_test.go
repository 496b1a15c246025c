package diagnosis

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestBackups(t *testing.T) {
	for _, c := range []struct {
		status         wire.Backups
		verdict, found string
	}{
		{wire.Backups{}, wire.FindingOK, "no archive"},
		{wire.Backups{Archives: 3, AgeSeconds: new(int64(600))}, wire.FindingOK, "10 minutes old; 3 archives"},
		{wire.Backups{Archives: 1, AgeSeconds: new(int64(3 * 3600))}, wire.FindingWarn, "3 hours old"},
		{wire.Backups{Dir: "/backups"}, wire.FindingOK, "no archive"},
		{wire.Backups{Dir: "./backups"}, wire.FindingOK, "no archive"},
		{wire.Backups{Dir: "off"}, wire.FindingWarn, `backup_dir is "off"`},
		{wire.Backups{Dir: "~/x", Error: "denied"}, wire.FindingWarn, "backup_dir is"},
		{wire.Backups{Dir: "backups", Error: "denied"}, wire.FindingWarn, "failed: denied"},
		{wire.Backups{Dir: "s3://x"}, wire.FindingWarn, "backup_dir is"},
		{wire.Backups{Error: "full", ErrorCode: wire.BackupNoSpace}, wire.FindingWarn, "skipped: full"},
		{wire.Backups{Error: "denied", ErrorCode: wire.BackupFailed}, wire.FindingWarn, "failed: denied"},
	} {
		var f Findings
		Backups("n1", &c.status, &f)
		if len(f) != 1 || f[0].Verdict != c.verdict || !strings.Contains(f[0].Found, c.found) {
			t.Errorf("got %+v, want %s with %q", f, c.verdict, c.found)
		}
	}
}
