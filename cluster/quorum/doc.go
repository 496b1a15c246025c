// Package quorum makes reads linearizable. Before a leader returns its commit
// index, a majority of voters must confirm that they follow no later leader, in
// response to a query sent after the read arrived. Raft's VerifyLeader is not
// enough, because it also counts responses to earlier requests.
// This package is not meant for use outside treenode: programs use package client.
//
// Concurrent reads share a query, but never one that was sent before they arrived.
package quorum
