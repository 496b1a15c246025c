package stage

import (
	"os"
	"strconv"
	"strings"
)

// Sweep removes namespaces whose driver process has exited.
func Sweep() error {
	if namespacesUnsupported() != "" {
		return nil
	}
	return sweepNamespaces(abandoned)
}

// abandoned reports whether name belongs to a fleet whose driver process has exited.
func abandoned(name string) bool {
	rest, ok := strings.CutPrefix(name, prefix)
	if !ok {
		return false
	}
	pid, _, ok := strings.Cut(rest, "r")
	if !ok {
		return false
	}
	if _, err := strconv.Atoi(pid); err != nil {
		return false
	}
	_, err := os.Stat("/proc/" + pid)
	return os.IsNotExist(err)
}
