// Command faults runs clients against a real cluster while injecting faults, and checks that nothing
// was lost, applied twice or read incorrectly. See "go run . --help" and "go run . -list".
//
// Data flows one way: schedule.go picks faults from the seed and injects them through package stage,
// package load records what the clients observe, package check verifies that history, and report.go
// prints the result. campaign.go executes many runs concurrently and statistics.go aggregates them.
//
// # Known limits
//
// The seed fixes the random choices but not the timing, so a repeated run is similar, not identical.
// Client traffic is never partitioned or rate-limited, and only late-attempts delays it. Packets are reordered only on request
// and are never corrupted. Clock faults affect only the timestamps in the log. The failpoint-... faults
// use a build with failpoints; if a node does not reach one in time, the fault's description notes it
// and the injection proves nothing.
package main
