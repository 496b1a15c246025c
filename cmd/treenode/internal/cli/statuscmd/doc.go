// Package statuscmd implements "treenode status". The server computes the content; this package only
// formats it.
//
// # What the table shows
//
//   - IN USE is from the agent's last heartbeat. If the reading is two heartbeats or two minutes old, its age is shown too.
//     After an election, the column is empty until the next heartbeat.
//   - A process without a claim counts as running since the agent noticed it. On a claimed GPU it gets a row of its
//     own, with the usage of the whole GPU. A job whose lease ran out is shown in the same way.
//   - ENDS is when a job gets SIGTERM. If the job has not reported that time for ten seconds, only the end of its claim is
//     known. The same holds while the job's token is rejected, or its user may not change the claim.
//   - A pool is a provider with the trait MISC_SHARES_VIA_AGGREGATE, or one that stands alone and has only custom
//     classes.
//   - A class of things has a row of counts if it is cleaned or rests anywhere, or if it is a custom class that some
//     provider has outside machines and pools.
//   - "Without a GPU" lists up to 100 jobs that have only CPUs, memory or the like. With --mine or --user, it also
//     lists such timed claims.
//   - The queue lists the next 50 claims to start, and all of the caller's. With a HOST, it lists only those that may
//     use that host. Submitted jobs outside the queue are only counted. --free omits reserved GPUs.
//
// On a narrow terminal, COMMAND is cut, and then RUNNING, COMMAND, MODEL and ENDS are dropped until the rows fit. IDs
// stay. Output to a pipe is cut only if COLUMNS is exported. With --watch, the queue keeps up to half of the screen.
//
// Without a leader, the table is one node's copy of the data, and lacks IN USE and the queue. A node that has restarted
// without a majority can't tell which of its changes count, so the command fails there.
package statuscmd
