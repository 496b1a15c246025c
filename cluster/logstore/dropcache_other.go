//go:build !linux || !(amd64 || arm64)

package logstore

import "os"

// dropPages does nothing on this platform.
func dropPages(*os.File) error { return nil }
