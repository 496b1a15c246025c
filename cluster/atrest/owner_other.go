//go:build !unix

package atrest

import "os"

func isOwnedByRoot(os.FileInfo) bool { return false }
