// Package lifecycle takes a job of "treenode run" or "treenode submit" from its request to the release of its
// claim.
//
// A job is always in one [State], and moves only along the transitions in state.go. Each state has
// one method, which does the state's work and returns the next state.
//
// The package reaches the operating system only through [Machine], and the cluster only through a
// client. It reads no variable and no file, handles no signal, and prints nothing. So it runs
// unchanged in a testing/synctest bubble, on a simulated machine.
//
// Guarantees: the command starts only while the job has its claim and all its locks. Both are kept
// until the job's last process has exited. Run holds nothing when it returns.
package lifecycle
