// Package testhook gives the tests in client/internal/integration access to the
// few internals of package client that they must control. Package client sets
// the variables during initialization.
package testhook

import "time"

// SetSuspendClock replaces the clock that a *client.Client reads to learn for how long
// the machine was suspended.
var SetSuspendClock func(client any, clock func() time.Duration)

// TreeState is the internal state of a *client.Tree.
type TreeState struct {
	// Names maps each UUID to the name that the provider was loaded with, or to
	// its current name if it is new.
	Names map[string]string
	// Generations includes providers that were removed locally.
	Generations map[string]uint64
	// Records, NameEntries and EmptyChildLists are the sizes of the tree's indexes.
	Records, NameEntries, EmptyChildLists int
}

// InspectTree returns the internal state of a *client.Tree.
var InspectTree func(tree any) TreeState
