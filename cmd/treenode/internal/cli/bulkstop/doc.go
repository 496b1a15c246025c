// Package bulkstop stops the jobs on many claims with their grace periods, for "drain --release" and "user remove --release".
//
// It cancels the jobs and waits until their claims are gone. The cancellation is stored, so the jobs stop even if the
// command is interrupted. Only a timed claim then stays until its end, or until the command is repeated.
//
// Two kinds of job are not recognized, so their claims are left to the caller. The first is a job of "run --claim" on a
// claim without an end. The second is a job that its timed claim does not name. Such a job is missed if only a part of the
// claim is drained, or if the leader changes within seconds of the cancellation.
//
// If a job with --claim uses a claim with a time limit, the whole claim is released, even if only some of its resources are
// drained. "user remove" removes the user first, so that they can start nothing meanwhile.
package bulkstop
