// Package queue describes claims that wait for free resources. Its deprecated Queue wraps the scheduler
// of a node's wait queue, and has no goroutine, no clock and no lock.
// This package is not meant for use outside treenode: programs use package client.
//
// # Guarantees
//
//   - Claims for the same resources are served in the order of their tickets.
//   - The first claim of each kind that finds no room reserves the machines that it needs, if the
//     claims in its way end by themselves. A later claim may use them if its declared end cannot
//     delay the first.
//   - Within a project, a later claim cannot use the part of a limit that an earlier one needs.
//     A claim that its limit blocks reserves no machine.
//   - A claim that can never be served is rejected at once.
package queue
