package flavorfile

import (
	"fmt"
	"maps"
	"slices"

	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// These patterns match an extra spec in the form key=value. Any other spec may exclude hosts: Nova compares
// keys without a namespace with the metadata of aggregates, and a cloud can have its own filters.
var (
	// translatedSpec matches the specs that novaFlavor.question turns into amounts, traits or a policy.
	translatedSpec = lazyregexp.New(`^(group_policy=|os:secure_boot=|hw:pci_numa_affinity_policy=socket$|` +
		`hw:(cpu_policy|cpu_thread_policy|cpu_dedicated_mask|cpu_realtime_mask|emulator_threads_policy|mem_encryption|tpm_version)=)`)
	// guestSpec matches the specs that only configure the guest, or that turn a feature off.
	guestSpec = lazyregexp.New(`^((quota|hw_rng|hw_video|os):|(hw:)?hide_hypervisor_id=|hw:\w+=(?i:false|preferred)$|` +
		`hw:(boot_menu|cpu_realtime|locked_memory|pmu|serial_port_count|vif_multiqueue_enabled|watchdog_action|(max_cpu|cpu_max|cpu)_(sockets|cores|threads))=)`)
)

// conditionColumn matches a column that the openstack command does not print, and whose name suggests a condition.
var conditionColumn = lazyregexp.New(`(?i)requir|forbid|trait|aggregate|gpu|member.?of|same.?subtree|^\s*(model|groups|isolate|in.?one)\s*$`)

// uncountedWarnings returns a warning for each condition that the flavors' questions lack.
func uncountedWarnings(flavors []Flavor) []string {
	var warnings []string
	for _, f := range flavors {
		for _, key := range f.Uncounted {
			warnings = append(warnings, fmt.Sprintf("flavor %q: the condition %q is not counted, so fewer may fit", f.Name, key))
		}
	}
	return warnings
}

// uncountedSpecs returns the keys of the extra specs that may exclude hosts, but are missing from the
// flavor's question q.
func (f novaFlavor) uncountedSpecs(q wire.Question) []string {
	var keys []string
	for _, key := range slices.Sorted(maps.Keys(f.Specs)) {
		if isUncounted(key, f.Specs[key], q) {
			keys = append(keys, key)
		}
	}
	return keys
}

func isUncounted(key, value string, q wire.Question) bool {
	if parts := specKey.FindStringSubmatch(key); parts != nil {
		// A group without resources is dropped with its traits.
		hasGroup := slices.ContainsFunc(q.Groups, func(g wire.Group) bool { return g.Name == parts[2] })
		return parts[1] == "trait" && !hasGroup
	}
	spec := key + "=" + value
	return !translatedSpec.MatchString(spec) && !guestSpec.MatchString(spec)
}
