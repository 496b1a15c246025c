package machinemark

import "strings"

// Either of two traits marks a machine: Nova sets the first on its hosts, and this
// project's documentation used to recommend the second.
const (
	ComputeNode = "COMPUTE_NODE"
	CustomHost  = "CUSTOM_HOST"
)

// Sharing marks a provider that serves every tree with which it shares an aggregate.
const Sharing = "MISC_SHARES_VIA_AGGREGATE"

// IsMarked reports whether a provider is marked as a machine. hasTrait reports whether the provider
// has a trait.
func IsMarked(hasTrait func(name string) bool) bool {
	return hasTrait(ComputeNode) || hasTrait(CustomHost)
}

// IsGenericClass reports whether a resource class also occurs outside computers, as benches, addresses and
// disks do. Such a class is no sign that its provider belongs to a machine.
// The web page has a copy of this rule in find.js.
func IsGenericClass(class string) bool {
	return strings.HasPrefix(class, "CUSTOM_") || class == "IPV4_ADDRESS" || class == "DISK_GB"
}
