// Command differential sends random request histories to the reference
// Placement service and to this one, and compares every response.
//
//	go run ./scripts/ci/differential -oracles 2 -steps 2000
//	go run ./scripts/ci/differential -oracles 2 -steps 2000 -cluster 3
//	go run ./scripts/ci/differential -real http://127.0.0.1:18778 -seed 7
//
// A history is determined by a seed and its number, which are printed; -seed
// and -first repeat it. Each history has its own names and UUIDs, and only its
// own objects are compared in lists, so one pair of servers can serve many
// histories. One worker runs per reference service. The first difference is
// shrunk to the shortest history that shows it, and printed.
//
// Responses are normalised by package placementtest, and in addition:
//
//   - server-generated UUIDs are replaced by a placeholder;
//   - if a limit truncates allocation candidates, any subset is allowed: the
//     counts must match, and each candidate and summary must be one that the
//     reference returns without the limit.
//
// known.go lists the reference's bugs and the intended differences, each with
// a reason and evidence. The command prints how often each occurred.
//
// Exit codes: 1 for a difference, 2 for a usage error or an unreachable server,
// 3 if the reference's packages are missing.
package main
