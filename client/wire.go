package client

import "github.com/treenode/treenode/transport/wire"

// The types and constants of package wire have aliases here, so that a program needs only one import.
//go:generate go run ../scripts/aliases ../transport/wire wire_aliases.go

// Null returns a field that is present and null.
func Null[T any]() Nullable[T] { return wire.Null[T]() }

// Value returns a field that is present and has a value.
func Value[T any](v T) Nullable[T] { return wire.Value(v) }

// WaitingForCluster is the Waiting.Cause while the cluster is unavailable. The ticket keeps the claim's place.
// Waiting.Reason is then "memory_full" if the cluster is short of memory, and otherwise empty.
const WaitingForCluster = "cluster"
