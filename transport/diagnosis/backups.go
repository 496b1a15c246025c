package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxArchiveAge is the age by which a node has missed an hourly backup and many retries.
const maxArchiveAge = 2 * time.Hour

// Backups checks a node's automatic backups. It adds nothing if b is nil.
func Backups(node string, b *wire.Backups, f *Findings) {
	if b == nil {
		return
	}
	const manual = " (see docs/operating/automatic-backups.md)"
	found := "no archive in " + b.Dir + " yet"
	var age time.Duration
	if b.AgeSeconds != nil {
		age = time.Duration(*b.AgeSeconds) * time.Second
		found = fmt.Sprintf("the newest archive is %s old; %s in %s", formatAge(age), phrase.Count(b.Archives, "archive"), b.Dir)
	}
	switch {
	case isMistakenDir(b.Dir):
		found = fmt.Sprintf("backup_dir is %q, which the node takes for a directory below its working directory", b.Dir)
		if b.Error != "" {
			found += "; the last backup failed: " + b.Error
		}
		f.Bad(wire.FindingWarn, "backup", node, found,
			"set backup_dir to an absolute path on the node's machine, or remove the option to turn backups off; then restart the node"+manual)
	case b.ErrorCode == wire.BackupNoSpace:
		f.Bad(wire.FindingWarn, "backup", node, found+"; the last backup was skipped: "+b.Error,
			"free some space, move old archives away, or set backup_dir to another disk: the node tries again every five minutes"+manual)
	case b.Error != "":
		f.Bad(wire.FindingWarn, "backup", node, found+"; the last backup failed: "+b.Error,
			"check the disk, and that the node's user and its systemd unit may write to the directory: the node tries again every five minutes"+manual)
	case age > maxArchiveAge:
		f.Bad(wire.FindingWarn, "backup", node, found,
			"a node that is down or catching up writes no archive: see its other findings, and check that the directory's disk responds"+manual)
	default:
		f.OK("backup", node, "%s", found)
	}
}

// isMistakenDir reports whether a value such as "off", "~/x" or "s3://x" is unlikely to be meant as a relative path.
func isMistakenDir(dir string) bool {
	first, _, _ := strings.Cut(dir, "/")
	return first != "" && first != "." && first != ".."
}

func formatAge(age time.Duration) string {
	if age < 2*time.Hour {
		return phrase.Count(int(age/time.Minute), "minute")
	}
	return phrase.Count(int(age/time.Hour), "hour")
}
