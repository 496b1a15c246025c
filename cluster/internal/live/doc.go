// Package live gives every node access to what only the leader knows, and never writes to the log:
// the queue of waiting claims, and how busy each GPU is.
//
// A follower passes each request to the leader in one call of [peer.VerbLive]. A new leader knows
// nothing until the agents and the waiting clients have called again.
package live
