package testenv

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

const (
	// cleanVariable tells child processes that their settings come from a test.
	cleanVariable = "TEST_ENV_IS_CLEAN"
	// maxTempDirLen is the longest temporary directory that is kept. The path of a socket has at most 107
	// bytes, and testing.T.TempDir takes up to 79 of them.
	maxTempDirLen = 16
)

func init() {
	runsTests := len(os.Args) == 1 || strings.HasPrefix(os.Args[1], "-test.")
	if !runsTests || os.Getenv(cleanVariable) != "" {
		return
	}
	err := os.Setenv(cleanVariable, "1")
	for _, setting := range os.Environ() {
		switch name, value, _ := strings.Cut(setting, "="); {
		case strings.HasPrefix(name, "TREENODE_TEST_"):
		case strings.HasPrefix(name, "TREENODE_"), strings.HasPrefix(name, "OS_"):
			err = errors.Join(err, os.Unsetenv(name))
		case (name == "TMPDIR" || name == "GOTMPDIR") && len(value) > maxTempDirLen:
			err = errors.Join(err, os.Setenv(name, shortTempDir(value)))
		}
	}
	if err != nil {
		panic(err)
	}
}

// shortTempDir returns the nearest short ancestor of dir that is a public temporary directory, such as
// /dev/shm, or else /tmp.
func shortTempDir(dir string) string {
	const public = os.ModeSticky | os.ModePerm
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err == nil && info.Mode()&public == public && len(dir) <= maxTempDirLen {
			return dir
		}
	}
	return "/tmp"
}
