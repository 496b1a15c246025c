// Package limittext describes a limit that a waiting job exceeds by itself. The server and the command line use the same words.
package limittext
