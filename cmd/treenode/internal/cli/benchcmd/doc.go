// Package benchcmd implements the bench command.
package benchcmd
