package memberfile

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

// This file has what remains of a cluster that a client has left for another.

// LeftPath returns the file beside path that describes a switch which nobody has told the user about. Its State has
// the ID and the members of the former cluster, and in Preferred the endpoint at which the new one responded.
func LeftPath(path string) string { return path + ".left" }

// MarkOutdated records that a client has left a cluster, but could not remove it from the file at path.
// The mark is in the temporary directory, where anybody could have made it, so it is only a hint.
func MarkOutdated(path, cluster string) {
	if f, err := os.OpenFile(markPath(path, cluster), os.O_CREATE|os.O_EXCL, 0o600); err == nil {
		_ = f.Close() // it is empty
	}
}

// IsOutdated reports whether MarkOutdated was called for the file and the cluster.
func IsOutdated(path, cluster string) bool {
	_, err := os.Lstat(markPath(path, cluster))
	return err == nil
}

func markPath(path, cluster string) string {
	sum := sha256.Sum256([]byte(path + "\n" + cluster))
	return filepath.Join(os.TempDir(), fmt.Sprintf("treenode-outdated-%x", sum[:8]))
}
