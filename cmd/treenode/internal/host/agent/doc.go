// Package agent publishes a host's hardware as a tree of resource providers and
// keeps it up to date.
//
// Run is the agent's loop. It reaches the operating system only through System, so it also
// runs in virtual time.
//
// Publish compares the machine with the host's tree in the cluster, and sends the
// difference as one transaction. The transaction is guarded against concurrent
// changes. After a conflict, Publish reloads the tree and retries.
//
// # States
//
//	reading ──▶ publishing ──▶ reporting ──▶ pausing ──▶ reading
//	                │              ▲
//	                ▼              │
//	           reconnecting ───────┘
//
// In these states, Run does the following:
//
//   - Reading reads the hardware and the processes on each GPU, in the background. After 3
//     seconds it continues with the last reading; after a failure it skips publishing.
//   - Publishing compares processes and locks with the claims, cordons, calls Publish, reports
//     what runs without a claim, and writes the run directory.
//   - Reconnecting switches to the cluster that has replaced the known one, as after a restore.
//   - Reporting sends the heartbeat, once the host has been published.
//   - Pausing waits for the interval, or at most 10 seconds after a failure, while a job lacks
//     its claim, or while an unclaimed GPU is full. A late reading, or the exit of a process without
//     a claim, ends the pause.
//
// # Ownership
//
// The agent owns the following, and sets them to match the machine:
//
//   - the parents of the host's providers, which it identifies by UUID, but the
//     parent of the host itself only if hardware.Options.Parent is set, and nothing
//     of another host that an operator has put below it;
//   - the totals and named devices of the classes VCPU, PCPU, MEMORY_MB, DISK_GB,
//     PGPU, VGPU, FPGA, PCI_DEVICE, SRIOV_NET_VF and CUSTOM_HUGEPAGES_<n>KB;
//   - a part of `reserved`: memory in huge pages, and CPUs and memory that are
//     still claimed on NUMA nodes that no longer exist;
//   - the devices of class hardware.ClassID, which hold hardware identifiers and the
//     agent's own notes;
//   - the traits HW_ARCH_*, HW_CPU_*, HW_NUMA_ROOT, HW_NIC_SRIOV,
//     HW_NIC_OFFLOAD_RDMA, STORAGE_DISK_SSD, STORAGE_DISK_HDD and
//     CUSTOM_PCI_<vendor>_<device>;
//   - the GPU facts that it wrote: see package gpu.
//
// The agent adds the trait COMPUTE_NODE, which searches use to find machine
// boundaries, once to each host, including hosts published earlier. If an operator
// removes the trait, the agent does not restore it. If Nova writes the host's
// traits, Nova owns this one too.
//
// Everything else belongs to the operator and is preserved, even while the hardware
// is missing: the rest of `reserved`, min_unit, max_unit, step_size, allocation
// ratios, the names of providers under the host, other classes and traits,
// aggregates, cordons, and providers that an operator added under the host. A
// max_unit or a reservation that equals the total follows the total when it
// changes.
//
// # Identity
//
// A host is identified by its machine-id (from which its UUID derives), its name
// and its hardware. If these disagree, Publish changes nothing and returns a
// *HostError, unless hardware.Options.Adopt is set.
//
// If another host has a UUID that this machine derives, the agent uses a substitute,
// which differs in the first eight digits. It then finds its host by name and by the
// identifier "host:<derived UUID>". A provider that lists that identifier, or this
// machine's hardware, cannot be told from a clone: before the first publication it
// causes an error that names it, and afterwards it is ignored.
//
// A device is identified by its serial number or a similar ID, in any slot, and
// otherwise by its slot and model. A NUMA node is identified by the devices under
// it that are still in their old slots, and otherwise by its number. Providers from
// agents that recorded no serial numbers are identified by location.
//
// # Missing hardware
//
// The agent removes a provider that it created once the hardware is gone, unless
// the provider has claims, a job that has lost its claim, operator settings, an operator's provider
// under it, or an operator's cordon on it or between it and the host. In those cases the agent
// keeps it, takes it out of service and adds a note to the Report. Hardware that moves away
// from below such a cordon keeps its parent until the cordon is lifted. The cluster
// requires both of an agent's token, and would refuse the whole transaction.
//
// A missing device gets a cordon with the reason "missing from the machine", which
// the agent lifts when the device returns. The agent never replaces or lifts an
// operator's cordon. It cannot cordon if its token lacks the right, or
// Nova manages the host. It then reserves the entire device, records
// its own share of the reservation, and releases that share later.
//
// A missing NUMA node is fully reserved, because its CPUs and memory now belong to
// other nodes. The amounts still claimed on it are reserved on those nodes.
//
// A new device whose model and identifiers are compatible with a missing one is not
// published while the missing one is in use or an operator has taken it out of
// service. Otherwise, if the missing one has operator settings, the new device
// takes over its provider.
//
// # GPUs
//
// A GPU is cordoned while something uses it without a claim of its own: a process on
// an unclaimed GPU, a process that is older than the GPU's claims and another user's,
// a job that has lost its claim, or any holder of an unclaimed GPU's lock. The reason
// names the process. Run also reports these to the cluster, with jobs that have no GPU.
// Memory counts as such a use, gpu.FullMemory, if two readings find an unclaimed GPU over half full.
//
// A GPU is also cordoned while it has a gpu.Fault: it is broken, its driver fails or is
// gone, or the driver's first answer about it is outstanding. Jobs then wait for it.
// If the agent cannot cordon, it marks the GPU as unusable, and jobs do not wait for it. In a
// container, nvidia-smi can fail although the cards work, so "agent --once --root DIR" does
// not cordon new cards for that failure.
//
// If nvidia-smi fails, the published facts, faults and MIG instances stay as they are.
//
// While a claim or a reservation remains on a card's previous layout, its new MIG
// instances or partitions are not published, and a card that is whole again is
// cordoned.
//
// # Hosts that older agents have stored
//
// Older agents fully reserved missing hardware that was in use, and overwrote
// operators' reservations. So the first publication after an upgrade attributes a
// full reservation of something in use to the old agent, and any other reservation
// to the operator.
//
// # Known limits
//
//   - An operator's provider under the host is mistaken for the agent's if it is
//     named <host>_NUMA<n>, <host>_pci_<address> or <host>_disk_<name> and the
//     operator did not choose its UUID.
//   - A device without a serial number that replaces one of the same model in the
//     same slot is treated as the same device.
//   - If an operator cordons a provider just as the agent lifts its own cordon, the
//     operator's is lifted, unless the agent's credential covers only its host.
//   - A provider that was moved out of the host's tree is not found. The conflict
//     error names it. If it was also renamed, and is on another host or beyond the
//     token's rights, the hardware is published again.
//   - If an operator cordons a provider just as the agent removes or moves one below
//     it, that Publish may be forbidden. The next one succeeds.
//   - The first publication of a host must fit into one request
//     (wire.BodyBytesMax), however many devices it has.
//
// A job that has lost its lease is reported as gone if, during a pass, its GPU belongs to an unmarked claim of the same
// user that names no process. Only a waiter's brief trial is such a claim.
//
// A faulty or hostile agent can list another machine's identifiers before that machine is first published, which then looks
// like a clone. The remedy is to revoke that agent's token and run "treenode device remove", or to start the new agent with
// --identity.
package agent
