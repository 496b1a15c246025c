// Command ageing checks that a cluster's disk and memory stay limited under a program that never stops
// sending large changes. It needs root, for cgroups and file systems.
//
//	go run ./scripts/ageing [-rounds N] [-claims N] [-program PATH]
//
// Three nodes, each with 512 MiB of memory and a small disk of its own, serve ten periods of N rounds
// (round.go). In some periods a follower is away, and in others the leader is killed (period.go). The
// command fails if a request fails, if a node exits or is short of memory or disk (monitor.go), or if
// the digests differ after a period. It prints disk and live heap after the first period and the last.
//
// In each round, 64 clients also claim and release addresses (addresses.go). Memory grows until the nodes have
// as many results as they keep for retries. The last four periods of "-rounds 1 -claims 25000" are past that point.
//
// # Known limits
//
// The clocks are real, so what expires after hours or days, such as old backups, is not reached.
// With cgroups version 2, the root of /sys/fs/cgroup must pass the memory controller to its children.
package main
