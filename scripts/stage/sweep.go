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
	i := strings.IndexByte(rest, 'r')
	if i < 0 {
		return false
	}
	if _, err := strconv.Atoi(rest[:i]); err != nil {
		return false
	}
	_, err := os.Stat("/proc/" + rest[:i])
	return os.IsNotExist(err)
}
