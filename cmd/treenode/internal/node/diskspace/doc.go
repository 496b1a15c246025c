// Package diskspace judges the free space of a node's disk, so that "treenode doctor" and the chat agree.
package diskspace
