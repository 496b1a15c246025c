// Package simnet is an in-process network for tests that run in a testing/synctest bubble.
//
// It carries the calls and Raft streams between nodes, and the connections of their clients. Any link
// can be cut, in one direction or both. Calls can be delayed, lost and duplicated. Streams behave like
// TCP: they keep their order, and deliver what was sent during a partition once the link is back.
package simnet
