// Package runcmd implements the run command: its flags and messages, and the real machine on which
// package lifecycle runs the job.
package runcmd
