package auth

import (
	"fmt"
	"os"
	"syscall"

	"github.com/treenode/treenode/internal/limitread"
)

// ReadPrivate reads a file that holds secrets. It fails if the file is accessible to anyone but its
// owner, is not a regular file, or is larger than maxBytes. As an exception, a file owned by root may
// be group-readable, which is how administrators pass secrets to services and Kubernetes passes them to
// pods. Errors name the path and never quote the content.
func ReadPrivate(path string, maxBytes int64) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe must not block
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", path)
	case !isPrivate(info):
		remedy := privacyRemedy(path, isOwnedByRoot(info), os.Geteuid(), os.Getegid())
		return nil, fmt.Errorf("%s holds secrets but is accessible to other users (mode %04o): %s", path, info.Mode().Perm(), remedy)
	}
	return limitread.OpenedFile(f, int(maxBytes))
}

func isPrivate(info os.FileInfo) bool {
	mode := info.Mode().Perm()
	if mode&0o077 == 0 {
		return true
	}
	return isOwnedByRoot(info) && mode&0o037 == 0
}

func isOwnedByRoot(info os.FileInfo) bool {
	owner, ok := info.Sys().(*syscall.Stat_t)
	return ok && owner.Uid == 0
}

// privacyRemedy returns the command that makes a file private, and keeps it readable for a process with uid and gid.
func privacyRemedy(path string, ownedByRoot bool, uid, gid int) string {
	if ownedByRoot && uid != 0 {
		return fmt.Sprintf("chgrp %d %s && chmod 0640 %[2]s", gid, path)
	}
	return "chmod 0600 " + path
}
