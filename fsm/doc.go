// Package fsm is the replicated state machine. It applies log entries in order and
// produces the same states on every node.
// This package is not meant for use outside treenode: programs use package client.
//
// # Guarantees
//
//   - Machine.Apply is a pure function of the state and the entry. It reads no
//     clock (the entry carries the proposer's time), randomness or environment.
//   - Each entry publishes one View with one atomic store, after all of its
//     commands have run. Readers never block and never see a partial state.
//   - Each command is atomic and is executed at most once. The machine stores the
//     result of every request ID (see requests.go) and replays it on a retry. An ID
//     whose result may have been evicted is rejected as expired.
//   - An entry that is unreadable or causes a panic halts the machine, which reports
//     the entry's index and hash. Nothing of the entry is published, and nothing is
//     applied or restored afterwards.
//   - Capturing a snapshot copies one View pointer. A snapshot is written in a fixed
//     order and ends with a SHA-256. A restore verifies all of it, and every
//     invariant of the state, before replacing anything.
//
// # Encodings
//
// codec.go describes the byte format. Kind numbers are never reused, and a kind's
// fields never change: any change needs a new kind. A reader halts on an unknown
// kind rather than guess, so level.go defines format levels, by which a cluster
// checks that all members support a new kind. The golden files in testdata are never
// edited.
//
// # Rules
//
// A log must always produce the same results, including rejections, because a
// restarting node replays entries that other nodes applied with an older binary.
// Semantics therefore never change for existing entries. A KindLevel entry switches
// to that level's rules; earlier entries are executed under the older ones. The state
// records its rules (tree.Rules), as do digests and snapshots from tree.RulesSecond
// on. testdata/released holds a log from each release, with its expected results.
//
// # Request IDs
//
// To execute an ID at most once, the machine must keep its result for as long as it
// may be retried. Memory is limited, so results are evicted, and an ID that may have
// been evicted is rejected. IDs start with a timestamp and are evicted in that order.
// The greatest evicted ID is kept as a floor: an ID at or below it may have been
// executed, and an unknown ID above it has not. What else the timestamp implies
// depends on whose clock it comes from.
//
// A version 8 UUID has cluster time (log time) in its first 48 bits, in milliseconds
// as in version 7. Clients learn that time from responses, so no local clock is
// involved. An ID that is more than an hour behind the log really is old, and is
// rejected and evicted for that reason alone.
//
// A version 7 UUID has the caller's clock, as do all IDs under tree.RulesFirst. Such
// clocks may differ by hours from log time and from each other, so being behind the
// log implies nothing:
//
//   - The result is retained for an hour of log time after execution, and until the
//     ID's own timestamp is an hour behind the log.
//   - The ID is rejected as expired only at or below the floor. The floor thus stays
//     behind the log and behind every clock used within the last hour. A fast clock
//     does not raise it until log time has passed that clock's timestamps.
//   - The ID is rejected if it is more than a week ahead, because its result would
//     have to be retained for that long.
//
// Each version has its own table and floor, so IDs of one never evict the other's.
//
// Long results are stored truncated (storedresult.go), and Result.Omitted reports how
// much is missing. Under tree.RulesFirst they are stored in full and can evict others.
//
// A claim whose providers the proposer chooses is also deduplicated by the original
// scheduling request; see question.go.
//
// # Snapshot versions
//
//	1  the original format; written by commit badf218
//	2  adds join tokens to the header; written if there are any; also badf218
//	3  adds the rules, tombstones and the second request table; written from
//	   tree.RulesSecond on; first written in this form by commit ab146f6
//	4  adds names of aggregates and consumers; written if there are any; first
//	   written by commit 8bbd835
//	5  adds cordons, holds, limits and heartbeats; written if there are any; added
//	   after 6ad4155
//
// Logs contain entries of level 5 since badf218, and of level 6 since ab146f6. Level 7
// and tree.RulesThird were added after 6ad4155, level 8 after c0e6fce, and level 9 after 66a29ee.
// Level 9 and snapshot version 7 were released with d6cf691, and level 10 and snapshot version 8 with 22a478e.
// Level 11 and snapshot version 9 were released with 018d1bba. Level 12 and snapshot version 10 have all newer content.
// They end a job's encoding with its tree.JobFields, so a further field that only describes a job needs no level.
//
// # Origins
//
// A batch may record the caller of each command (origin.go). An origin with a client
// address or global request ID requires LevelRules, and one with a token LevelLab.
//
// Before tree.RulesFifth, origins are only for readers of the log, and an unreadable one
// is treated as absent. From then on, the origin is the transaction's tree.Caller, and
// the request ID belongs to its user: the same ID and command are the same change,
// whichever token, project and roles that user retries it with. A rejection of the
// caller is not stored.
//
// # Known limits
//
// Each request table holds up to maxStoredResults IDs or maxStoredResultBytes bytes. A
// client that retries after its result was evicted gets an error. The smallest IDs are
// evicted first, so a caller whose clock is hours ahead and who sends more IDs than fit
// evicts those of other callers.
//
// Only a KindSetTime entry sets log time back. Under tree.RulesFirst, an entry stamped far in the future
// makes all callers' IDs expire until their clocks catch up. A proposer must therefore
// not trust a single clock; package cluster does not.
package fsm
