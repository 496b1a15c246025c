// Package findcmd implements the commands that search without claiming: find, why and
// fit.
//
// With --after, the caller needs the rights to apply that file.
package findcmd
