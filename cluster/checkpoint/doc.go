// Package checkpoint verifies that the voters hold the same state. The
// "Checkpoints" section in the documentation of package cluster describes what
// happens to a voter that does not.
// This package is not meant for use outside treenode: programs use package client.
//
// The package does not drive Raft or the network itself; it works through a small
// interface and two functions.
package checkpoint
