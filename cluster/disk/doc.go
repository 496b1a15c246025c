// Package disk monitors whether a node's disk can accept writes, and recognizes the
// errors of one that cannot. A leader that is low on free space ("room") transfers
// leadership while it still can.
// This package is not meant for use outside treenode: programs use package client.
package disk
