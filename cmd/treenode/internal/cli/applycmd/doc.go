// Package applycmd implements the commands that manage providers from a file: apply
// and diff.
package applycmd
