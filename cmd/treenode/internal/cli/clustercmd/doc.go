// Package clustercmd implements the commands that operate a running cluster: cluster,
// health, top and doctor.
package clustercmd
