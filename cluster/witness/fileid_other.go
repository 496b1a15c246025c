//go:build !linux

package witness

import "os"

// look knows no inodes here: a directory that was copied is not noticed by them.
func look(path string) (Trace, error) {
	_, err := os.Lstat(path)
	return Trace{}, err
}
