// Package fitness makes a leader resign if a majority of the voters would do much better without it.
//
// Raft replaces a leader only if its heartbeats stop. They continue if the leader accepts no connections,
// loses large packets, or is slow. So each voter measures itself and tries a read once a second, and
// reports the results in its peer.Hello. The leader collects them, and decide holds the whole rule.
//
// Safety never depends on that rule. To resign is only to send no more messages, which Raft can't tell
// from their loss. A wrong decision costs an election.
//
// # Known limits
//
// A leader stays if its link loses even packets of the size of a Hello, which is under 1 KiB.
//
// A leader that loses large packets is not replaced if that takes the vote of a follower whose snapshot is
// lost too. Raft does not vote while it waits for a snapshot.
//
// An idle leader whose last writes were slow remains suspect, so it may resign for a brief fault of another kind.
//
// The leader judges by its latest configuration. If that has two voters, it stays, even if the followers
// never received the change and could elect one of themselves.
package fitness
