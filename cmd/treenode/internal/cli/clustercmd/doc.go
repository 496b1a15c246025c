// Package clustercmd implements the commands that operate a running cluster: cluster,
// health, top and doctor.
//
// doctor warns of a login's former node until the new list of members is saved, or if reading that
// list is slow.
package clustercmd
