// Package runcmd implements the run and submit commands: their flags and messages, and the real machine on which
// package lifecycle runs the job.
package runcmd
