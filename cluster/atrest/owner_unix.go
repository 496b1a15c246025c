//go:build unix

package atrest

import (
	"os"
	"syscall"
)

func isOwnedByRoot(info os.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Uid == 0
}
