// Package testenv hides the user's settings from a test program that imports it. Otherwise tests would
// fail, or send their changes to the user's cluster. scripts/lint says which packages must import it.
//
// It unsets TREENODE_* and OS_*, except TREENODE_TEST_*, and replaces a temporary directory whose path
// leaves no room for the name of a Unix socket.
//
// If a test starts its own program again, the child keeps what the test has set. For that, the child must
// inherit the test's environment, or have a first argument that is not a flag of package testing.
package testenv
