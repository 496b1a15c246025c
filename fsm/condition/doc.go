// Package condition represents what an allocation remembers of the request that has found it.
//
// The conditions of an allocation are a sorted [Set] of words, each of the form KEY or KEY=VALUE|VALUE. A set is stored as
// its words, separated by spaces. It never has an amount, or names the allocation's own provider: the claim has those.
// Providers and aggregates appear as UUIDs, so renaming them changes nothing.
//
// This package knows only that form. Package candidates gives the words their meaning.
//
// # Known limits
//
// A stored set has at most [MaxBytes]. [Check] accepts only the keys of this package, so a new key needs a new format level.
package condition
