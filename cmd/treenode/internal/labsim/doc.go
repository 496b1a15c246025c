// Package labsim tests a whole lab in virtual time: real servers with stored users, real Raft on a
// lossy network, the real client, and the real logic of "treenode run" and of the agent. Only the
// operating system is replaced: processes, lock files, the GPU driver and the clocks.
//
// One run is called a history. Its seed picks a small lab, a subset of the events in events_test.go
// and account_test.go, and when each happens. Small labs and subsets make rare pairs of events frequent.
//
// # What is checked
//
// The promises of docs/reliability.md. The simulated machines know what really runs on each device.
// A job's start and end are judged as they happen. The rest is judged by an observer, which reads the
// public API every second and compares it with the machines and with the responses that people got. A
// difference fails the history if it lasts longer than its promise allows. Every exception that the
// checks make is stated in docs/reliability.md.
//
// Authorized is judged by places in the log. Each write is marked with its token, so that the audit can be
// compared with the accounts that the administrator stored. Random transactions of people and agents are
// judged by the states just before and after them, if nothing else changed in between.
//
// In a third of the histories, mirrors of the client are compared with the nodes' states at their indexes.
//
// A failure prints the seed, the promise, and the shortest list of events that was found to break it in the
// same way. The summary counts how often each event met each kind of thing in flight.
//
// # Known limits
//
// A seed reproduces the plan of a history, not every step: Raft, the client's backoff and the Go
// scheduler have randomness of their own.
//
// Histories cannot run in parallel, because the timestamps of request IDs are monotonic within a
// process. Time stands still while a goroutine waits for a sync.Mutex, so a mutex that is held across
// a timer or a call hangs the history.
//
// Disks are reliable, and a node that loses power is cut off and then closed. The observer pauses while
// a node has a fault. The command line, TLS and package job's handling of real processes are not
// covered, nor is a restore that undoes a change of an account. The agents that send random transactions
// have hosts without jobs.
package labsim
