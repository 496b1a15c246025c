// Package submit reaches the machines on which a job of "treenode submit" may start. Package lifecycle decides
// when to offer a claim to one, and makes sure that the command starts at most once.
//
// # Processes
//
//	treenode submit                  returns once the waiter has stored the job
//	tn-waiter                        waits for all of a user's jobs on this machine; see package waiter
//	└ ssh HOST treenode submit --accept
//	  └ treenode run --submitted     is the job, in a session of its own and, with systemd, in a scope
//
// For its own machine, and for a simulated one, the waiter starts the last one directly.
//
// For an attached job, "treenode submit --attach" takes the waiter's place, and "treenode submit --accept" stays as the
// relay of the job's streams, also on the caller's own machine. The job ends when the relay or its connection does.
//
// # Protocol
//
// Each message is one line: a marker and JSON. Other lines, as from a shell's start-up files, are skipped.
//
//  1. The other machine sends its [Identity].
//  2. If that is the expected one, the waiter creates a file with a new name in the working directory and beside
//     the log. It sends their paths, the job's [Needs] and, unless it only checks the machine, the [Order].
//  3. The other machine looks for the files and the programs, starts the job, and replies once that has taken the
//     claim over or has declined it.
//  4. For an attached job, both sides then send frames: the streams, signals, heartbeats, and last the exit code.
//
// Only the first step's command is interpreted by a shell, and it is constant.
package submit
