// Package quorum makes reads linearizable. Before a leader returns its commit
// index, a majority of voters must confirm that they follow no later leader, in
// response to a query sent after the read arrived. Raft's VerifyLeader is not
// enough, because it also counts responses to earlier requests.
//
// Concurrent reads share a query, but never one that was sent before they arrived.
// Queries overlap if a round trip is long; see package pace.
//
// # One round trip at a follower
//
// With up to three voters, the leader and one follower are a majority, and the
// follower's request replaces the query. The follower closes its round to further
// reads, then reads its term, and sends it with its Raft ID. The leader of term T
// returns its commit index at once if that term is at most T, the two are a majority
// of its current voters, and it still leads T after reading the index.
//
// Proof: take a write that was acknowledged before a read of the round arrived.
// Terms only grow, so neither server had entered a term after T at that moment.
// The first leader after T needs the vote of one of them: it has every committed
// configuration, so its voters differ from theirs by at most one, and the majorities
// overlap. So no such leader existed, and the write was committed in T or earlier.
// The leader has committed an entry in T (Replica.Leads), so its index covers the
// write. No clock is involved.
//
// A term does shrink if a directory is rolled back, so a follower sends it only once
// it is cleared to vote. The full Raft ID keeps a server from counting for another
// with its node ID. A request may be delayed for any time, so it proves nothing for
// other callers: never for a shared round, Confirm or ConfirmWithout.
//
// # Known limits
//
// If two copies of one server run and both are cleared to vote, one can elect a new
// leader while the other confirms the old one. Reads at the latter may be stale.
package quorum
