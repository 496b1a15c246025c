package devicelock

import (
	"maps"
	"slices"
)

// IsLicence reports whether a resource class is something like a licence or an id, which must not be given out again while a
// container uses it. The agent withholds a GPU that is in use, and a shortage of CPUs, memory or disk gives no wrong result.
func IsLicence(class string) bool {
	return !slices.Contains(GPUClasses, class) && !slices.Contains([]string{"VCPU", "PCPU", "MEMORY_MB", "DISK_GB"}, class)
}

// HasLicence reports whether amounts have a class for which IsLicence is true.
func HasLicence(amounts map[string]int64) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(amounts)), IsLicence)
}
