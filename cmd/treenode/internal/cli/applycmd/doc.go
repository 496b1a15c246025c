// Package applycmd implements the commands that manage providers from a file: apply,
// diff and farm.
package applycmd
