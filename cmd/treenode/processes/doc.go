// Package processes holds tests that run treenode as real processes, as its users do: nodes are killed,
// queried by OpenStack clients, and started on data from the first release.
// This package is not meant for use outside treenode: programs use package client.
//
// They are not in package main, because its compiler profile would make the tests compile everything a
// third time, including the standard library.
package processes
