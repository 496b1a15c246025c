// Package queue has the types with which a node describes a claim that waits for free resources.
// This package is not meant for use outside treenode: programs use package client.
//
// A node's queue is in cluster/internal/waitqueue, and cluster/internal/scheduler has the rules for its
// order and reservations. The deprecated [Queue] remains for programs that import it. It runs that
// scheduler in the order of the tickets, and has no goroutine, no clock and no lock.
package queue
