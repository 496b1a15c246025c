// Package errs defines a node's errors. Each has a code that describes the outcome
// of the request and reaches the caller unchanged. Package cluster re-exports them
// under its own names.
// This package is not meant for use outside treenode: programs use package client.
package errs
