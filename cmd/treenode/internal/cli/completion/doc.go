// Package completion completes arguments and flags in the shell, with names from the
// cluster. If the cluster is unreachable, it offers no names and reports no error.
package completion
