// Package logcommand encodes a command for the Raft log, and limits its size.
//
// A dry run proposes nothing, but must reject what the real call would. So both use [Encode].
package logcommand
