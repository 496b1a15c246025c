// Package jsontest pins the JSON encoding of structs that are sent to other nodes or
// written to disk. It is for tests only.
//
// A golden file has one sample per line: a name, a space and the JSON. Samples stand
// for data written by released versions, so add lines and never edit them.
package jsontest
