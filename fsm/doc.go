// Package fsm is the replicated state machine: it turns log entries into
// states, one after the other, the same way on every node.
//
// # Guarantees
//
//   - Machine.Apply is a pure function of the state and the entry. It reads no
//     clock (the entry carries the proposer's), no randomness, no environment.
//   - One entry publishes one View with one atomic store, after all of its
//     commands are done. Readers never wait and never see a half-made state.
//   - Each command of an entry is all or nothing for itself, and is executed at
//     most once: the machine remembers the answer of every request id (see
//     requests.go) and gives it again when the id comes back. An id that is too
//     old to be remembered is refused as expired, never executed a second time.
//   - An entry that can't be read, or that makes the code panic, halts the
//     machine with the entry's index and hash. Nothing of it is published, and
//     nothing is applied or restored after.
//   - A snapshot captures a View, which costs one pointer. It is written in a
//     fixed order with a SHA-256 at its end; a restore verifies all of it, and
//     every invariant of the state, before anything is replaced.
//
// # Encodings
//
// codec.go describes the bytes. Kinds are numbers that are never reused, and
// each kind's fields are fixed for good: a change is a new kind. A reader that
// meets what it does not know halts rather than guess, so level.go numbers what
// a program knows, for a cluster to tell whether all of it knows a new kind. The
// golden files below testdata are never edited.
//
// # Rules
//
// What a log led to it leads to for good, refusals included: a node that starts
// applies entries again which others applied with an older program. So a rule never
// changes for entries that are there. A note of a level in the log (KindLevel)
// switches to the level's rules; entries before it are executed by the older ones.
// The state carries its rules (tree.Rules), and so do its digest and its snapshots
// from the second on. testdata/released has a log of each release, with all that it led
// to.
//
// # Request ids
//
// An id is executed at most once, for which its answer has to be remembered as long as
// it may come again. Memory is bounded, so some ids are forgotten; one that may be among
// those is refused. To tell, ids carry a time, are forgotten in its order, and the
// greatest one that was forgotten is kept as a floor: what is below it may have been
// executed, what is above it and not in memory has not. Whose clock that time is of
// decides what may be concluded from it.
//
// A UUID of version 8 has the cluster's own time, that of the log, in its first 48
// bits (milliseconds, as version 7 has them). Answers and clients tell each other that
// time, and nobody's clock has a part in it. So an id that is over an hour behind the
// log is old, and it is refused and forgotten for that alone.
//
// A UUID of version 7 has the clock of whoever made it, as all ids by the first rules.
// The log may be hours away from all of these clocks, and one of them from the others.
// So nothing is concluded from how far behind the log an id is:
//
//   - It is remembered for an hour of log time after its execution, and longer if its
//     own time is not an hour behind the log by then.
//   - It is refused as expired at or below the floor only, which is then behind every
//     clock that was used within the last hour and behind the log. A clock that runs
//     ahead of the others does not raise it before the log has passed the time that
//     it showed.
//   - It is refused as coming from the future when it is more than a week ahead, for it
//     would be remembered for as long.
//
// Each kind has a memory and a floor of its own: however many ids come of one, those of
// the other stay.
//
// Of a long answer only the beginning is remembered (answer.go), and Result.Omitted
// says how much is missing. By the first rules long ones displaced others.
//
// A claim whose places its proposer chooses is remembered by what was asked, too; see
// question.go.
//
// # Versions of the snapshot
//
//	1  the first; commit badf218 writes it
//	2  the header ends with join tokens, written where there are some; badf218 too
//	3  by the second rules or later ones, written where the state goes by them: their
//	   number, deleted records, two kinds of answers; commit ab146f6 is the first that
//	   writes it so
//	4  with names of aggregates or consumers, written where there are some; commit
//	   8bbd835 is the first that does
//	5  with cordons or claims that end, written where there are some; new since 6ad4155
//
// Entries of level 5 are in logs of badf218 already, those of level 6 from ab146f6 on.
// Level 7, and the third rules with it, is new since 6ad4155; level 8 since c0e6fce.
//
// # Origins
//
// A batch may say of each command who asked for it (origin.go). That is for whoever
// reads the log: nothing that the machine decides, answers or remembers depends on
// it, and an origin that this program can't read is none, not a halt. One with the
// client's address or its request's global id is for members that know LevelRules. The same
// request id with the same command is the same change, whoever sends it again.
//
// # Known limits
//
// Each memory of answers holds requestsMax ids or requestsBytesMax bytes; a client that
// retries after its answer was forgotten is told so. Over the bounds the smallest ids go
// first: a caller whose clock is hours ahead and who makes more ids than fit displaces
// those of the others.
//
// Log time never goes back. By the first rules entries that were stamped far ahead have
// the ids of all callers expired until their clocks have caught up. So whoever stamps
// must not believe one clock; package cluster does not.
package fsm
