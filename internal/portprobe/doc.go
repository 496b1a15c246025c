// Package portprobe checks whether a server could listen at an address.
//
// Known limits: another process may take the port after the check. On systems other than Linux, a child process that
// starts during the check keeps the port until it has executed its program.
package portprobe
