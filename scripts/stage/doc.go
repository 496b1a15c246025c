// Package stage runs a cluster of real treenode processes and injects faults into it. Each node gets
// its own network namespace if possible, and its own file system and memory limit on request. The other scripts use it
// to build the binary, also from an earlier commit (build.go), to start, stop and kill nodes (Fleet),
// and to query their status (Cluster).
//
// Packets between nodes can be delayed, reordered, duplicated, dropped and rate-limited in user space:
// they are routed to TUN devices and released by a scheduler in this process. wire.go has the settings
// and wire_schedule.go the timing.
//
// Guarantees: a fault that the environment does not support returns an *UnsupportedError with the
// reason; nothing is skipped silently. Close stops every process and removes every namespace, cgroup, mount and
// loop device that the fleet created. Sweep removes the namespaces that a killed driver (the process
// that uses this package) left behind.
package stage
