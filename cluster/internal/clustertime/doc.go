// Package clustertime keeps the cluster's own time, with which log entries are stamped and by which claims
// end. Wall clocks can't serve for that: one clock, or all clocks of a site, can be hours off.
//
// # Invariants
//
//  1. The time advances with the leader's monotonic clock. Followers receive it about once a second, and
//     continue from there if they become leader.
//  2. Wall clocks count only as the median of a majority of the voters (the lower one, for an even number).
//     The median slews the time: quickly over the last few seconds, and otherwise so slowly that durations
//     stay true. A brief clock error thus has no real effect.
//  3. If no reachable voter knows the time, after all have restarted, it resumes at the later of the median
//     and the newest time in the log. The leader marks that step with a fsm.KindResume entry.
//  4. Every other step is a fsm.KindSetTime entry, which also moves the stored times that depend on it. A
//     node's time follows that entry exactly once, and is never on an older scale than a view that the node
//     has read before.
//  5. The time goes back only to take back a step of the last hour, so never below a time that was known to
//     be right. It goes forward when the clocks have been ahead for five minutes, or at once if they were
//     behind the log when it resumed.
//  6. A resumed time is provisional, because an outage looks like a clock that is ahead. The true time lies
//     up to fsm.View.Uncertainty before it. Whatever stops a job must be due by that earlier time, or by
//     the job's own clock (packages holds and client). A claim without a job gets five minutes for the
//     clocks to be corrected (fsm.View.GraceUntil). If its job was only cut off, that makes it again.
//
// # Clocks that are ahead at the first start
//
// The cluster time also stays ahead after a correction if a new or just restored cluster has started with clocks that are
// ahead. Join tokens may then expire early. Any time during which all servers are off reduces the error.
package clustertime
