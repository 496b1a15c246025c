//go:build !unix

package render

import "io"

// WaitBrokenPipe returns false: on this platform only a write detects a closed pipe.
func WaitBrokenPipe(io.Writer) bool { return false }
