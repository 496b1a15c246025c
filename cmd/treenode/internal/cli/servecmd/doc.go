// Package servecmd implements the commands that run nodes: serve and dev.
//
// Known limits of "dev -- COMMAND": if dev gets SIGKILL, the nodes and the command die with it, but not
// the command's descendants. Without a terminal, a signal to the whole process group reaches the command twice.
package servecmd
