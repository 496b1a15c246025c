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
// until the job's last process has exited. No entry point holds anything when it returns.
//
// # Roles and states
//
// Each role of a process has its own entry point, which lists the states that the job can enter:
//
//	Run                         preparing ─> waiting <─> checking ─> running ─> stopping ─> releasing ─> done
//	RunOnClaim                  preparing ─> locking ──────────────> running ─> stopping ─> releasing ─> done
//	Dispatch, DispatchAttached  preparing ─> waiting <─> offering ────────────────────────> releasing ─> done
//	Accept                      preparing ─> accepting ────────────> running ─> stopping ─> releasing ─> done
//
// A waiting job holds only a ticket. From checking on, it has a leased claim (client.Hold), and takes the locks
// (package devicelock) after it has asked the driver (package gpuenv). If a device is in use, the job refuses the device,
// and keeps its ticket. Any state leads to releasing, once no process is left.
//
// The locks keep a job that has lost its claim from overlapping with the next job. If renewals stop, the leader ends the
// claim (package holds). If somebody else releases the claim, the state lists the job as stopping (tree.StoppingJobs) until
// its outcome arrives or its lease runs out. Meanwhile the queue counts the job's resources as taken (scheduler.Occupied).
//
// # Submitted jobs
//
// A submitted job passes through this package twice. On the submitting machine, offering takes the place of checking:
// package dispatch carries the claim to its machine. There, accepting checks the devices, takes the claim over, and leads
// to running. The takeover and the revocation of an offer both replace the claim's holder in the log, so only one of
// them succeeds.
//
// [Dispatch] runs in the user's waiter, as one goroutine for each job in the queue. Jobs share clients, and what is
// known of each machine (dispatch.Hosts). The waiter stores each offer in the order before sending the offer. The next
// waiter revokes that offer, and then reads the job's record to learn whether the job has started (resume.go).
//
// For an attached job, [DispatchAttached] runs in submit itself, and adds no record before the takeover. The supervisor has
// a pipe from the relay of the job's streams, and stops the job when the pipe closes.
//
// # Rare cases
//
//   - A job that is released before its command starts ends as canceled. It waits again only if it never heard of its
//     claim, and can no longer find out about the claim. That is so after five minutes without a connection, after a
//     restore, or after a change of its account.
//   - A backfilled job that hears of its claim only when its time is over waits once more, unless its --wait is over
//     too.
//   - After a restore, a job with --claim sets the claim's end again. That request can replace the --for of another job on
//     the claim. If the request is delayed, it can also replace the job's own --for.
//   - A job with locks may find that its expired claim has no record. If a new longest duration would shorten the job's
//     time, the job continues without a claim. Reservations don't block its new claim once the agent has reported the job,
//     or a waiting job has found the GPUs in use.
//   - A job with --claim updates the claim's details only if the claim already has details.
//   - A nested job that waits checks every few seconds whether it still can start. It cannot tell if its request is a
//     Placement API query. An outer job's CPUs and memory on another machine of the same tree count as if they were here.
//   - A job of "treenode run" is not listed if its user already has a record with the same random ID.
//   - In the fair order, a job that refuses its GPUs can rank lower for two seconds, if the queue is waiting for an
//     absent client just then.
//
// # Limits of timing and records
//
//   - If the claim in --claim is shortened to less than --grace, or a new longest duration makes the end a hard limit,
//     SIGTERM can come at once. In the second case, the job gets at most a minute beyond its end.
//   - A backfilled submitted job is stopped at once if its login has taken longer than its --for, and can then outlast
//     its claim by its --grace. A slow cluster can move a job's end by five seconds.
//   - A job whose token is revoked just after its claim may fail to record its start. Its --for then counts from the
//     claim.
//   - A wait outlasts its --wait while an offer has no reply and the cluster does not respond.
//   - A job of "treenode run" that is canceled while disconnected gets a record only if it connects again.
//   - SIGTERM to the process group, as from a script's "kill 0", does not count as a shutdown.
//   - A job can't resume a claim on a provider that has been removed.
//   - A claim that is made again after a restore records neither backfill nor an outer job, and forecasts ignore its grace
//     period until that begins. A job that waits in the backup, but now runs, is listed as canceled if its user is
//     removed just after the restore.
//   - A job that is canceled while disconnected can miss that and claim again, after a restore or if it began over seven
//     days ago. "claim release" stops it. An election can make the cluster forget the cancellation of an absent waiting job
//     of "treenode run".
//   - A running job whose --for exceeds a new longest duration keeps its end, but as a hard limit, so SIGTERM comes one
//     grace period earlier.
//   - A job switches to a new login only if that has the same CA or, without a CA, still lists all the old addresses.
//   - A job waits up to 5 seconds for a GPU that is over half full without a process, or 20 seconds with --claim or --wait
//     0.
//   - A job on somebody else's claim, as with "run --user bob", is stopped if its starter loses the right to change that
//     claim.
package lifecycle
