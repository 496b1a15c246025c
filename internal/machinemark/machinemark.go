package machinemark

// Either of two traits marks a machine: Nova sets the first on its hosts, and this
// project's documentation used to recommend the second.
const (
	ComputeNode = "COMPUTE_NODE"
	CustomHost  = "CUSTOM_HOST"
)

// IsMarked reports whether a provider is marked as a machine. hasTrait reports whether the provider
// has a trait.
func IsMarked(hasTrait func(name string) bool) bool {
	return hasTrait(ComputeNode) || hasTrait(CustomHost)
}
