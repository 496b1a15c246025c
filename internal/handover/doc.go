// Package handover gives the treenode command the client's calls with which one process passes a new hold to
// another, and with which that one gives it back. No other program needs them, so they are not part of package client's API.
//
// The first process sends an [Offer]. Both the second one's takeover and the first one's revocation replace the
// offer's holder in the store, so at most one of them succeeds. Both go only to the offer's cluster, because a
// restored one may have forgotten the other.
package handover
