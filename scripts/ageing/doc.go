// Command ageing checks that a cluster's disk and memory stay limited under a program that never stops
// sending large changes. It needs root, for cgroups and file systems.
//
//	go run ./scripts/ageing [-rounds N] [-program PATH]
//
// Three nodes, each with 512 MiB of memory and a small disk of its own, serve ten periods of N rounds
// (round.go). In some periods a follower is away, and in others the leader is killed (period.go). The
// command fails if a request fails, if a node exits or is short of memory or disk (monitor.go), or if
// the digests differ after a period. It prints disk and live heap after the first period and the last.
//
// # Known limits
//
// The clocks are real, so what expires after hours or days, such as old backups, is not reached.
// With cgroups version 2, the root of /sys/fs/cgroup must pass the memory controller to its children.
package main
