// Package enforce has the unprivileged parts of "treenode enforce": the agent's local socket, and the code with which a
// job calls the agent. Package guard has the privileged part.
//
//	supervisor ── probe, driver, return, kill ──▶ agent ──▶ guard ──▶ systemd, kernel
//	└ launcher ── admit ────────────────────────▶   └─ reads the claim from the cluster
//
// The launcher is a re-execution of the program in the command's place. It names its claim, and becomes the command
// once it is confined. No request names a process or a user: the agent takes both from the kernel. The front and the
// supervisor stay outside the scope, so the job's memory limit does not end them. The supervisor passes on the signals
// that systemd sends to their unit.
//
// The supervisor looks for processes that have left the scope up to ten times a second, and has them moved back. A
// process that opens a GPU and ends between two scans is not noticed. Nor can the supervisor see the open files of a
// process with another user ID. If a process cannot be moved back, the user is warned.
//
// A job with a memory limit may be reported as out of memory if it ends before the supervisor has seen its cgroup, while
// another job of the same user reaches its limit.
//
// Claims are enforced if the run directory has the socket. The file outlasts the agent, so a job does not start
// unconfined while the agent is down. Without the file, a job only checks twice whether the file exists.
//
// A job has its unit's MemoryMax, MemoryHigh and MemorySwapMax as they were at its start. It fails, with at most ten
// seconds of grace, if a process outside its scope has opened a card that the job's indices select there by mistake, or
// only cards of others. Monitors such as nvidia-smi and nvtop do not count. Another user's process is not moved back.
// If a user who does not linger starts their waiter from within a job, the guard kills none of that job's processes.
package enforce
