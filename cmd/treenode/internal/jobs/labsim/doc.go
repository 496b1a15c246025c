// Package labsim tests a whole lab in virtual time: real servers with stored users and the default log
// engine, real Raft on a lossy network, the real client, and the real logic of "treenode run", of a
// submitted job and of the agent. docs/internals/testing.md says how to run it.
//
// One run is called a history. Its seed picks a small lab, a subset of the events, a few scenes, and when each
// happens. Small labs and subsets make rare pairs of events frequent. At the end the faults stop, the commands
// finish their work, and every job must end by itself.
//
// # What is simulated
//
// The waiter, both ends of its ssh protocol, and the rules for retries and repeats are real too. Raft's timeouts are
// 1 second, leases last 10 seconds, and agents send a heartbeat every 5 seconds. The nodes' regular comparison of
// states is off.
//
//   - Test code replaces the network, the clocks, processes and their supervision, lock files, the waiter's disk and
//     socket, ssh, and the GPU driver with the parsing of its output.
//   - Commands such as drain, claim, submit and restore are test code that calls the same packages.
//   - In a power cut, a node is cut off and closed, so its disk loses nothing. An upgrade is a rolling restart with
//     the same program.
//   - TLS, the Placement API, and a restore that undoes a change of an account are absent.
//
// # What is checked
//
// The promises of docs/reference/guarantees.md, from three sources:
//
//   - The simulated machines know what really runs on each device. A job's start and end are judged as they
//     happen (promises_test.go).
//   - The journal has every state that any node has applied. Each new one is checked for capacities, limits,
//     cordons, scores, and claims that pass a waiting claim (journal_test.go, served_test.go). The checks take only
//     facts from a state, such as who has what, and do their own arithmetic (facts_test.go).
//   - The observer reads the public API every second while there is a leader, and compares it with the other
//     two. A difference fails the history if it lasts longer than its promise allows (observer_test.go,
//     allowance_test.go).
//
// The observer also compares each job's record with what has happened on its machine (records_test.go). A
// submitted job is an ordinary job that passes through the real packages waiter and dispatch. Each user has a waiter on
// each machine (waiter_test.go). A waiter can die at any step (deaths_test.go), and its disk may then lose what was not
// synced (disk_test.go). Most of the waiter's duties are checked as soon as they are due, so a bug shows even if no waiter
// dies:
//
//   - A job is accepted only with a durable order. Either all jobs of a command are stored, or none is. No job of a failed
//     submission can start (command_test.go).
//   - Each ticket is stored durably in the order. The order stays until the job has started or ended (submission_test.go).
//   - An offer is in the durable order before a machine gets it, and counts as declined only if it cannot be taken. The
//     machine gets the command, variables and script that were submitted (offers_test.go).
//   - Jobs with --after or --max-running are judged by what their commands did (gatechecks_test.go).
//   - A retry by name repeats each failed job once, and never repeats a job that may have done its work (retry_test.go).
//   - The parts of a job with --requeue start once each, and one after another (requeue_test.go).
//   - With separate disks, each part, retry and successor waits for the machine that has its files (pipeline_test.go).
//
// The guarantee Authorized is judged by positions in the log. Each write is marked with its token, so that the audit can be
// compared with the accounts that the administrator stored.
//
// # What is not judged
//
// A check may leave out a case for one of three reasons. The manual states an exception; or the fault is in
// knownFailures; or the check cannot know the right result, as in the cases below. The summary counts
// the omitted cases, except for the margins that always apply (excuses_test.go).
//
//   - Times are not measured while all links are slow and lose messages, because a request can then take any
//     time. What is checked for each state still applies.
//   - The guarantee Served is judged only if the result does not depend on which devices the queue picks. If a reservation
//     is behind another, a claim counts as backfill if it ends by the latest declared end. If a GPU is used without a
//     claim, or may be withheld, a claim also counts as backfill if it lasts no longer than that GPU may have been
//     unusable. A claim that is not in the queue may be refused if any waiting claim needs the same kind of device, because
//     the waiting claim may have reserved the device.
//   - A job that may go to any machine may have a reservation on each machine. The job is protected from a later claim only
//     if that claim delays it whichever machine the queue picks. While the job may avoid a machine or a device after a
//     failed offer, its place in the queue is judged, but its start is not. Times that depend on the job do not count while
//     it makes an offer.
//   - A job whose waiter has died before it stored a ticket may be in the queue twice, so its place is not judged
//     until the old request has left. Nor is the place of a job whose claim was released while it had no waiter.
//   - Only the waiter enforces --wait, so --wait is not judged once the waiter has left a job.
//   - If somebody with the right has tried to cancel or release a job, its record may say canceled or give the
//     real outcome. A job of "treenode run" tries once to record its end, so it needs a record only if it was
//     connected. A restore may undo an outcome that was delivered before it.
//   - The agent recognizes a job by its supervisor's lock. So a job may be listed as lost while a process that has outlived
//     the supervisor runs. On a machine without locks, a job may also be listed as lost while it delivers its outcome, or
//     hangs after SIGKILL.
//   - Once a job has started, its waiter sees only its record. So a running command does not count for --max-running once
//     its claim was released. Nor does the command count if the record hid it when the waiter decided. That happens if a
//     restore has undone the start. It also happens if the lease has run out, and the job either is listed as lost or seems
//     to be past its time limit. A predecessor whose record may say canceled may count as failed, whatever its exit code.
//   - A waiting claim is not judged for 15 seconds after its user's account changes, because the queue learns of the change
//     only from the claim's next request.
//   - Two requests have no known order unless one had its ticket before the other was sent. Two scores have no known order
//     if they are within a second of each other.
//   - Expected starts are compared with real starts only for the next step of a forecast. The comparison is skipped if two
//     of the times that decide the step are within four seconds of each other (forecast_test.go). If two users' scores are
//     tied, only the starts that the forecast expects are compared, because microseconds decide the next round's order.
//   - In the fair order, a waiting claim has no known rank while another claim of the same user may get GPUs in the same round.
//   - The cluster's time may be off by two seconds after an election, because the new leader takes the time from a message.
//     Such a jump widens the margins by its size. Once half of the clocks have been wrong, the time may jump further. A
//     claim's end and its place in the queue are not judged if such a large jump may have happened during the claim's life.
//     The GPU-hours of that history are not judged either. The scene bootAhead does check that its jumps stop no job early.
//   - Any administrator may run a job on a claim without a user, so in the simulation only the claim's creator does.
//   - A job that has lost its connection may have learned of anything late. So its fence and its longest duration
//     are judged only by the store's states, and a lease only once the command runs. A job that has refused a
//     claim may find no room by the end of its --wait.
//   - The limit of five sixths of a lease counts from a renewal's first attempt. The checks see only the attempt that
//     succeeds, which can be a sixth of a lease later.
//   - The time within which a watch must end counts from the end of the latest fault of any node, because the watch's node
//     may not have heard of the change of the account.
//   - A restore makes the time since the backup an outage, and a gap of the audit. A claim may get that much extra time,
//     and a job's time without a claim has no lower bound in the GPU-hours.
//   - Elections and restarts have generous limits (maxElection, recoveryTime), because Raft's timeouts are longer
//     here. The fault campaign checks the manual's times of recovery.
//   - Times have margins for whole seconds in the store (endTolerance, and a second on a longest duration and on a
//     new leader's wait), for the network and for the intervals of timers (clockError, sweepError, reportLag).
//   - Of the commands of one log entry, only the grants have a known order. A limit or a cordon counts only if it
//     holds both before and after the entry.
//   - A random transaction is judged by what the API shows before and after it, and therefore only if nothing else changed
//     in between. The summary says how many transactions were judged.
//
// # What a seed repeats
//
// Each history has a process of its own, in which the seed determines the plan, each link's delays, Raft's
// timeouts, the client's pauses, and all UUIDs and tokens. It does not determine the order of goroutines, of
// maps and of select, so a failure may not come every time. The test therefore prints the first trace, then
// how often the seed fails, and then the fewest events that fail in the same way.
//
// Time stands still while a goroutine waits for a sync.Mutex, so a mutex that is held across a timer or a
// call hangs the history.
//
// # Kinds of histories
//
//   - TestLab mixes all events, including long outages and rolling restarts with jobs in flight.
//     It fails if a check is skipped in more than half of the histories to which it applies, unless chance can explain
//     that.
//   - TestWaiter plays sweeps, retries, dismissals, restores and failed submissions. In TestSubmitted, most jobs are
//     submitted, and some have --after or --max-running. TestRequeue interrupts jobs with --requeue.
//   - TestPipeline combines copies, parts, predecessors and retries.
//   - In TestHolders, holders share a UUID, and none may touch another's claim.
//   - TestIdle and TestIdleOnlyIfNeeded check that an idle limit stops only idle jobs, and only for a job that needs
//     their GPUs.
package labsim
