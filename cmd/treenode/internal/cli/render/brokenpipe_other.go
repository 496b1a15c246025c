//go:build !unix

package render

import "io"

// WaitBrokenPipe can't be told here; the next write does.
func WaitBrokenPipe(io.Writer) bool { return false }
