// Package propose submits commands to the Raft log from any node and returns their results. It covers
// the whole path of a write through a node, except for the state machine.
// This package is not meant for use outside treenode: programs use package client.
//
// Queued commands are batched (batcher.go): into one log entry on the leader (entry.go), and into one
// call to the leader on a follower (forward.go). Either the batcher takes a queued command or its
// caller withdraws it, never both, so a "not applied" error is always accurate.
//
// A Question is a claim that does not name its providers. The leader chooses them, for one question at
// a time (choose.go), and can queue the claim until capacity is free (wait.go).
//
// A follower cannot tell whether the leader's queue or the log has rejected a command. So if it has forwarded a
// user's explicit claim twice, the first call can still arrive and succeed after the queue has rejected the second.
package propose
