// Package proc parses the files that /proc has for each process.
//
// Package process imports it and must be initialized early, so it imports only packages that are ready early:
// not fmt or strings.
package proc
