// Package process runs the command of "treenode run". It follows two rules:
//
//  1. A shell line behaves the same with and without "treenode run".
//  2. A job is all its descendants. It is over only when the last one has exited.
//
// If they conflict, the second wins: a daemon that the command starts ends with the job. The exceptions
// are the waiter that "treenode submit" starts, and the jobs that the waiter starts.
//
// # Processes
//
//	front       The process that the caller started. It stands in for the command: it forwards
//	│           signals, stops when the command stops, and exits with the command's status.
//	├ sentinel  Reports the signals that it receives. A signal to the process group has already
//	│           reached the command, and one to the front alone has not. Go cannot tell them
//	│           apart, but only the first kind reaches the sentinel.
//	└ supervisor  Runs the command line: claims, starts the command, reaps, and releases.
//	  └ command
//
// All start in the caller's process group, and none changes the terminal's foreground group.
// The supervisor moves to a session of its own once the command has started, so nothing aimed at
// the shell's job stops its renewals. A group of its own would not do: it would keep the job's
// group from being orphaned, and a suspended job would outlive its shell.
//
// The supervisor is a re-execution of the program, and the sentinel a fork of the front. Each has a
// socket pair to the front, on which end of file means that the other side has died. The front and
// the supervisor are both child subreapers and both hold the locks, so either can end the job alone.
//
// # Stopping
//
// Every process gets SIGTERM at once, parents first, except for four kinds of helper:
//
//   - A DataLoader's workers, their descendants, their fork server and their torch_shm_manager, if
//     their training catches SIGTERM. The rule has to know PyTorch: by its place in the tree and its
//     handler, a worker looks like a rank that needs the signal.
//   - Filters, such as tee: processes without a handler whose standard input is a pipe from a process
//     with one, directly or through other filters.
//   - Launchers, such as torchrun, uv and timeout, which would pass the signal on to their children's helpers.
//   - The service of Weights & Biases, if its parent catches SIGTERM.
//
// A helper gets SIGTERM within a second after the processes that need it have exited. All this is
// decided at the time of the stop. So a handler may uninstall itself, and the commands of a trap get
// no SIGTERM. A spawned worker that is still importing its modules is not recognized, nor is a filter
// on another descriptor than standard output or standard error, as in "tee >(grep loss)".
//
// Simpler rules lose checkpoints. Signaling only the topmost handlers misses the ranks that rank 0 has
// started. Sparing a program's like-named children blocks a wrapper that saves once its child has died.
//
// # Start-up
//
// The front branches off in this package's init function and never reaches main. Go
// initializes a package as soon as its imports are ready, so this one imports only packages that
// are ready early: not fmt, strings, os/exec or golang.org/x/sys/unix. A test checks the order.
//
// # Threads
//
// A sweep has hundreds of waiting jobs, and their threads count towards "ulimit -u". So both Go processes
// use one processor, no goroutine waits in a system call, and the supervisor catches no signal until the
// wait is over. A waiting job has at most 12 threads; see LimitThreads.
//
// # Differences from a plain shell line
//
//   - $! is the PID of the front. SIGSTOP and real-time signals to it do not reach the command;
//     signal the process group.
//   - A signal to both the front and the sentinel, as from "killall /usr/bin/treenode", counts as one
//     to the group, and is not forwarded.
//   - For signals other than SIGINT, the front exits with 128 plus the signal, so the shell prints no
//     "Killed" or "Segmentation fault".
//   - Only SIGHUP, SIGINT and the stop signals stay ignored, and SIGQUIT if SIGINT is. An ignored
//     SIGPIPE is reset.
//   - A closed standard input becomes /dev/null. Standard error stays open until the front exits.
//   - A command that makes its own process group, as timeout does without --foreground, cannot read
//     from the terminal.
//
// Only Linux has what the package needs. docs/using/run.md lists what a job can escape.
package process
