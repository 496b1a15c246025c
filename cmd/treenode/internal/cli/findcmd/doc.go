// Package findcmd implements the commands that search without claiming: find, why and
// fit.
package findcmd
