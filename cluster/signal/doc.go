// Package signal provides primitives with which goroutines notify each other
// without blocking on the receiver.
// This package is not meant for use outside treenode: programs use package client.
package signal
