// Package runcmd implements the run, submit, retry and waiter commands: their flags and messages, and the real machine on which
// package lifecycle runs the job. Package submit has the rules of submissions.
package runcmd
