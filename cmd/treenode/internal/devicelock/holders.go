package devicelock

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// maxHolders is how many processes are named.
const maxHolders = 5

// Holders names the processes that have the lock of a provider, as far as this user may see
// them.
func Holders(provider string) string {
	var found []string
	all, _ := filepath.Glob("/proc/[0-9]*") // the pattern is right
	for _, dir := range all {
		if hasLock(dir, provider) {
			found = append(found, fmt.Sprintf("%s (%s)", filepath.Base(dir), commandOf(dir)))
		}
	}
	slices.SortFunc(found, func(a, b string) int {
		x, _ := strconv.Atoi(strings.Fields(a)[0])
		y, _ := strconv.Atoi(strings.Fields(b)[0])
		return x - y
	})
	switch n := len(found); {
	case n == 0:
		return "a process of another user"
	case n == 1:
		return "process " + found[0]
	case n > maxHolders:
		return fmt.Sprintf("processes %s and %d more", strings.Join(found[:maxHolders], ", "), n-maxHolders)
	default:
		return "processes " + strings.Join(found, ", ")
	}
}

// hasLock reports whether a process has the lock, and not just its file. The directory may
// have another path there, but the file has the same name.
func hasLock(process, provider string) bool {
	links, err := os.ReadDir(process + "/fd")
	if err != nil {
		return false // another user's, or gone
	}
	for _, link := range links {
		target, err := os.Readlink(process + "/fd/" + link.Name())
		if err != nil || filepath.Base(target) != provider {
			continue
		}
		info, err := os.ReadFile(process + "/fdinfo/" + link.Name())
		if err == nil && strings.Contains(string(info), "FLOCK") {
			return true
		}
	}
	return false
}

// commandOf is what a process was started as, in short.
func commandOf(process string) string {
	text, err := os.ReadFile(process + "/comm")
	if err != nil {
		return "?"
	}
	return strings.TrimSpace(string(text))
}
