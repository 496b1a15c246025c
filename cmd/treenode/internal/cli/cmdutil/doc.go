// Package cmdutil holds what every command needs: exit codes, usage errors, the
// version, and reading flags from the environment and from files. It does not connect
// to a cluster.
package cmdutil
