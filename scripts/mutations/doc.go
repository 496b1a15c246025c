// Command mutations tests the tests: it reintroduces known bugs, one at a
// time, and shows that the project's own checks detect each.
//
//	go run ./scripts/mutations -list
//	go run ./scripts/mutations -by test
//	go run ./scripts/mutations -only no-dedupe,two-steps -seed 7
//
// A mutation (table.go) is one or more replacements of text that occurs
// exactly once. If the text no longer matches, the command exits and names the
// mutation to update. The go command reads the changed files through an
// overlay (overlay.go), so the tree is never modified.
//
// A mutation is caught by the fault campaign (campaign.go), which runs
// clusters of the mutated binary, or else by one of the repository's tests
// (target.go). A failure counts only if the same test, or the campaign run
// with the same seed and fault, passes without the mutation.
//
// # Known limits
//
// A mutation that one seed catches may be missed by another. The list says
// nothing about bugs that are not on it.
package main
