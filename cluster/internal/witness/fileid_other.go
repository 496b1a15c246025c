//go:build !linux

package witness

import "os"

// statTrace returns no identity on this platform, so it cannot detect a copied
// directory.
func statTrace(path string) (Trace, error) {
	_, err := os.Lstat(path)
	return Trace{}, err
}
