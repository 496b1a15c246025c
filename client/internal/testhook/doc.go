// Package testhook gives the tests in client/internal/integration access to the
// few internals of package client that they must control. Package client sets
// the variables during initialization.
package testhook

import "time"

// SetBootClock replaces the clock that a *client.Client uses to detect that the
// machine was suspended. The clock must start at zero.
var SetBootClock func(client any, clock func() time.Duration)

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
