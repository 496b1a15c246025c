package providercmd

import "strings"

// txnPart documents one operation or precondition of "treenode txn".
type txnPart struct {
	Name    string // as in wire.Op or wire.Precondition
	does    string
	example string // the value in YAML; continuation lines are indented by four spaces
}

const exampleConsumer = "6f9619ff-8b86-4011-b42d-00c04fc964ff"

// TxnOps lists all operations. The help is generated from it, and a test runs each example.
var TxnOps = []txnPart{
	{"create_provider", "add a provider, below a parent or as a root", "{name: host-2, parent: rack-1}"},
	{"remove_provider", "remove a provider; with subtree, also its descendants", "{provider: rack-2, subtree: true}"},
	{"rename_provider", "rename a provider", "{provider: host-1, name: host-01}"},
	{"move_provider", "move a provider to another parent; an empty parent makes it a root", "{provider: host-1, parent: rack-2}"},
	{"populate", "add or replace providers; unlisted descendants are removed", "\n    providers:\n    - {name: host-2, parent: rack-1, inventories: {VCPU: {total: 8}}}"},
	{"set_inventories", "replace all inventories of a provider", "\n    provider: host-1\n    inventories: {VCPU: {total: 16, reserved: 1, allocation_ratio: 4}}"},
	{"put_inventories", "add or update inventories, keeping the others", "{provider: host-1, inventories: {MEMORY_MB: {total: 65536}}}"},
	{"remove_inventories", "remove inventories that are not in use", "{provider: host-1, classes: [DISK_GB]}"},
	{"set_traits", "replace all traits of a provider", "{provider: host-1, traits: [HW_CPU_X86_AVX2]}"},
	{"add_traits", "add traits to a provider", "{provider: host-1, traits: [CUSTOM_GOLD]}"},
	{"remove_traits", "remove traits from a provider", "{provider: host-1, traits: [HW_CPU_X86_AVX2]}"},
	{"set_aggregates", "replace all aggregates of a provider", "{provider: host-1, aggregates: [" + exampleConsumer + "]}"},
	{"add_aggregates", "add a provider to aggregates", "{provider: host-1, aggregates: [" + exampleConsumer + "]}"},
	{"remove_aggregates", "remove a provider from aggregates", "{provider: host-1, aggregates: [" + exampleConsumer + "]}"},
	{"set_resources", "replace all named devices of a provider", "\n    provider: host-1\n    resources: {PCI_DEVICE: [{identifier: '0000:3b:00.0', metadata: slot-1}]}"},
	{"add_resources", "add named devices to a provider", "{provider: host-1, resources: {PCI_DEVICE: [{identifier: 'sn-1'}]}}"},
	{"remove_resources", "remove named devices from a provider", "{provider: host-1, resources: {PCI_DEVICE: [{identifier: 'sn-1'}]}}"},
	{"claim", "replace the claims of consumers; conditions are optional", "\n    consumers:\n    - uuid: " + exampleConsumer +
		"\n      allocations:\n      - {provider: host-1, resources: {VCPU: 2}, conditions: {VCPU: {traits: [HW_CPU_X86_AVX2]}}}"},
	{"release", "release the claims of consumers", "{consumers: [" + exampleConsumer + "]}"},
	{"release_clean", "the same, but free what needs a cleaning or a rest", "{consumers: [" + exampleConsumer + "]}"},
	{"reshape", "replace inventories and claims together", "\n    inventories: {host-1: {VCPU: {total: 32}}}\n    consumers:\n    - uuid: " +
		exampleConsumer + "\n      allocations: [{provider: host-1, resources: {VCPU: 4}}]"},
	{"create_resource_class", "add a class; the name begins with CUSTOM_", "{name: CUSTOM_LICENCE}"},
	{"rename_resource_class", "rename a class", "{name: CUSTOM_OLD, new_name: CUSTOM_NEW}"},
	{"remove_resource_class", "remove a class that nothing uses", "{name: CUSTOM_OLD}"},
	{"create_trait", "add a trait; the name begins with CUSTOM_", "{name: CUSTOM_SILVER}"},
	{"remove_trait", "remove a trait that no provider has", "{name: CUSTOM_GOLD}"},
	{"raise_generations", "raise generations, after an import; a higher one stays", "{providers: [{uuid: " + exampleConsumer + ", generation: 9}]}"},
	{"name_aggregate", "give an aggregate a name", "{aggregate: " + exampleConsumer + ", name: farm}"},
	{"name_consumer", "give a consumer a name", "{consumer: " + exampleConsumer + ", name: train-7}"},
	{"add_standard_names", "add standard names of a newer OpenStack", "{traits: [HW_CPU_X86_NEWER]}"},
	{"cordon", "take a provider out of service", "{provider: host-1, reason: fan broken}"},
	{"uncordon", "put a provider back into service", "{provider: host-1}"},
	{"open_pools", "let the pools give out ids again", "{}"},
	{"close_pools", "keep the pools from giving out ids, as a restore does", "{}"},
	{"hold", "set when a claim expires; a claim made without an end cannot get one", "{consumer: 0190b3a4-0000-7000-8000-000000000003, for_seconds: 14400}"},
	{"set_limit", "limit how much a project may hold; omit limit to remove it", "{project: ml, resource_class: PGPU, limit: 10}"},
	{"set_user_limit", "the same for a user, or * for each; the class duration is a claim's seconds", "{user: ann, resource_class: PGPU, limit: 4}"},
	{"set_details", "say who made a claim and what runs on it", "{consumer: " + exampleConsumer + ", details: {login: eva, command: jupyter}}"},
	{"hand_over", "give a leased claim to another holder", "{consumer: 0190b3a4-0000-7000-8000-000000000003, from: 1, to: 4503599627370497}"},
	{"submit_job", "add the record of a waiting job", "{id: 0190b3a4, name: lr-sweep}"},
	{"mark_unused", "keep a new claim that is then released from adding to a score", "{consumer: " + exampleConsumer + "}"},
	{"start_job", "record that a job starts with a leased claim", "{job: {id: 0190b3a4}, consumer: 0190b3a4-0000-7000-8000-000000000003, machine: gpu-1}"},
	{"end_job", "record the outcome of a job", "{job: {id: 0190b3a4}, state: failed, exit_code: 125, reason: no data}"},
}

// TxnPreconditions lists all preconditions.
var TxnPreconditions = []txnPart{
	{"provider_generation", "the provider has not changed since you read it", "{provider: host-1, generation: 2}"},
	{"provider_absent", "no provider has this name", "host-2"},
	{"provider_parent", "the provider is a direct child of this parent", "{provider: host-1, parent: rack-1}"},
	{"provider_has", "these parts of the provider are exactly as given, whatever is claimed", "{provider: host-1, traits: []}"},
	{"consumer_generation", "the consumer has not changed since you read it", "\n    consumer: " + exampleConsumer + "\n    generation: 1"},
	{"consumer_absent", "the consumer claims nothing", "0190b3a4-0000-7000-8000-000000000002"},
	{"state_revision", "nothing has changed since this revision", "5"},
	{"consumer_holder", "the consumer has no claim of another holder", "{consumer: 0190b3a4-0000-7000-8000-000000000003, holder: 1}"},
}

func (p txnPart) Yaml() string {
	if strings.HasPrefix(p.example, "\n") {
		return "- " + p.Name + ":" + p.example
	}
	return "- " + p.Name + ": " + p.example
}

// txnHelp returns the long help of "treenode txn".
func txnHelp() string {
	var b strings.Builder
	b.WriteString("Apply the operations in a YAML or JSON file in order, atomically. Providers are\n" +
		"given by name or UUID. A file looks like this:\n\n" +
		"  ops:\n" +
		"  - create_provider: {name: host-2, parent: rack-1}\n" +
		"  - add_traits: {provider: host-2, traits: [HW_CPU_X86_AVX2]}\n\n" +
		"An unknown key is an error. These are all operations, with an example of each:\n")
	write := func(parts []txnPart) {
		for _, p := range parts {
			b.WriteString("\n  # " + p.does + "\n  " + strings.ReplaceAll(p.Yaml(), "\n", "\n  "))
		}
	}
	write(TxnOps)
	b.WriteString("\n\nWith preconditions, the operations are applied only if all of them hold:\n\n  preconditions:")
	write(TxnPreconditions)
	return b.String()
}
