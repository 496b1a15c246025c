package cmdutil

import (
	"os"
	"runtime/debug"
)

// FavorMemory makes the garbage collector run more often, unless the user has configured it. By
// default the heap grows to twice the live data.
func FavorMemory() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(30)
	}
}
