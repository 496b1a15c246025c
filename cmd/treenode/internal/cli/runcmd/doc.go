// Package runcmd implements the run command, which claims resources, runs a job with
// them, and releases them.
package runcmd
