// Package clustercmd implements the commands that operate a running cluster: cluster,
// health, top and doctor.
//
// doctor warns once of a login's former node if it is the first command since that node's removal, and
// saving the new list of members is slow.
package clustercmd
