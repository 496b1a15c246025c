// Package retry retries operations that need a leader, and classifies their
// outcome. Once an attempt may have reached a log, the outcome is unknown, however
// later attempts fail.
// This package is not meant for use outside treenode: programs use package client.
package retry
