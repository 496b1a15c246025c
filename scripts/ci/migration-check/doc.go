// Command migration-check migrates everything from the reference Placement
// service to this one, as an operator would, and fails if anything is lost.
//
//	go run ./scripts/ci/migration-check
//
// It fills the reference with trees, sharing providers, custom names,
// aggregates, names in several writing systems, a provider whose inventory
// shrank below its usage, and consumers of several providers, with and without
// types. It runs "treenode import" against a node and kills it before it sees
// a transaction's response. It checks that a rerun is rejected without
// --resume, finishes with --resume, and runs --verify against the reference
// and against this service's own Placement API. It then makes changes that
// --verify must report exactly. Finally it imports the node's export into
// another node and compares the two.
//
// Exit codes: 1 if a check fails, 3 if the reference's packages are missing.
package main
