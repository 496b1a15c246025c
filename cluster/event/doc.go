// Package event defines the events that a node reports for metrics. Package cluster
// re-exports them under its own names.
// This package is not meant for use outside treenode: programs use package client.
package event
