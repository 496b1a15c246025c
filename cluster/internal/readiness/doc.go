// Package readiness finds out whether a node that responds to its peers can also serve. The result is
// reported to operators, and decides whether clients are disconnected. No election or change of members depends on it.
//
// Each node judges itself, because only the receiver knows whether a snapshot arrives. Writing a snapshot of
// its own also counts as progress, which can hide a stall for another half minute.
package readiness
