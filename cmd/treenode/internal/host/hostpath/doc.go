// Package hostpath resolves and compares paths on this machine, including paths that do not exist yet.
//
// A symbolic link can change after it has been resolved, so the results must not decide who may open a file.
package hostpath
