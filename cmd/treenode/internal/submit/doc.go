// Package submit reaches the machines on which a job of "treenode submit" may start. Package lifecycle decides
// when to offer a claim to one, and makes sure that the command starts at most once.
//
// # Processes
//
//	treenode submit                  returns once the job is in the queue
//	└ tn-waiter                      waits in a session of its own, and ends when the job has started
//	  └ ssh HOST treenode submit --accept
//	    └ treenode run --submitted   is the job, in a session of its own
//
// For its own machine, and for a simulated one, the waiter starts the last one directly.
//
// # Protocol
//
// Each message is one line: a marker and JSON. Other lines, as from a shell's start-up files, are skipped.
//
//  1. The other machine sends its [Identity].
//  2. If that is the expected one, the waiter creates a file with a new name in the working directory and beside
//     the log. It sends their paths and, unless it only checks the machine, the [Order].
//  3. The other machine looks for the files, starts the job, and replies once that has taken the claim over or has
//     declined it.
//
// Only the first step's command is interpreted by a shell, and it is constant.
package submit
