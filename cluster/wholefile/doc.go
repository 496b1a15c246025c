// Package wholefile forwards to package atomicfile.
package wholefile

import "github.com/treenode/treenode/internal/atomicfile"

// These are the functions of package atomicfile.
var (
	Write   = atomicfile.Write
	SyncDir = atomicfile.SyncDir
)
