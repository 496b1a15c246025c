// Package dispatch reaches the machines on which a job of "treenode submit" may start. Package lifecycle decides
// when to offer a claim to a machine, and makes sure that the command starts at most once.
//
// # Processes
//
//	treenode submit                  returns once the waiter has stored the job
//	tn-waiter                        waits for all of a user's jobs on this machine; see package waiter
//	└ ssh HOST treenode submit --accept
//	  └ treenode run --submitted     is the job, in a session of its own and, with systemd, in a scope
//
// For its own machine, and for a simulated one, the waiter starts "treenode run" directly.
//
// For an attached job, "treenode submit --attach" takes the waiter's place, and "treenode submit --accept" stays as the
// relay of the job's streams, also on the caller's own machine. The job ends when the relay or its connection does.
//
// # Protocol
//
// Each message is one line: a marker and JSON. Other lines, as from a shell's start-up files, are skipped.
//
//  1. The other machine sends its [Identity].
//  2. If the Identity is as expected, the waiter creates a file with a new name in the working directory and beside
//     the log. It sends their paths, the job's [order.Needs] and, unless it only checks the machine, the [Start].
//  3. The other machine looks for the files and the programs, starts the job, and replies once the job has taken the
//     claim over or has declined it.
//  4. For an attached job, both sides then send frames: the streams, signals, heartbeats, and last the exit code.
//     For any other job, the waiter may keep the connection, and ask for step 1 again when it has the next job.
//
// A job with a copy of its project needs no shared directory, so step 2 creates no files. The copy's archive travels
// before the offer, in an exchange of its own; see [Fleet.Deliver].
//
// Only the first step's command is interpreted by a shell, and it is constant.
//
// "treenode login" and "treenode logs" send their own messages in the same form; see [Dial].
//
// # Streams and signals of an attached job
//
// If the caller's input and output are a terminal, the command gets a terminal of the same size, as under "ssh -t", and Ctrl-C
// and Ctrl-Z go to that terminal. Otherwise the command gets pipes that pass every byte unchanged. Ctrl-C then interrupts
// the command, and Ctrl-Z suspends only the caller: the job goes on until its output is full. Errors stay apart from the
// output, unless both go to the same place. SIGINT, SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 reach the command. In the
// background of a shell, the caller does not read the terminal.
//
// The caller's exit code is the command's, except in these cases:
//
//   - Ctrl-C while the job waits cancels it: 130.
//   - The caller is hung up or killed, or its output loses its reader: 128 plus the signal. The job's terminal hangs
//     up, and the job is stopped with its grace period, and recorded as canceled.
//   - After SIGTERM, nobody reads the output for five to ten seconds: 143. The job is stopped in the same way, unless the
//     signal has ended the job. The rest of the output is lost.
//   - ssh ends, or is silent for two minutes, even if only because the caller is stopped: 125. The job is stopped in the
//     same way.
//
// If the command ends while the cluster is unreachable, the caller returns after ten seconds, and the outcome is
// recorded later.
//
// If the connection is lost while the caller is suspended, an attached job keeps its GPUs until sshd notices, or until
// the job's time is over.
//
// # Logins
//
// hosts.go limits how often a machine can refuse a login. Attached jobs count their refusals apart from the waiter's.
// If the ssh agent ends while several of them wait, each can cause a refusal, after which it avoids that machine for up
// to 15 minutes.
//
// A waiter keeps at most eight connections to a machine, and logs in again if one does not respond within two seconds.
// No job uses a login from before its submission. A job has its own login if it is attached, or if its machine has
// systemd and does not let the user linger.
//
// A connection stays open for a minute after a start, or after a check of files for --copy, and is reused for at most five
// minutes. A running job does not depend on it.
//
// A ProxyJump host that refuses a login counts one failure for each machine behind it. Once "treenode login --everywhere"
// has found a machine ready, the waiter checks it again, however many logins have failed there.
package dispatch
