// Package enforce has the unprivileged parts of "treenode enforce": the agent's local socket, and a job's way through
// it. Package guard has the privileged part.
//
//	supervisor ── probe, driver, kill ──▶ agent ──▶ guard ──▶ systemd, kernel
//	└ launcher ── admit ────────────────▶   └─ reads the claim from the cluster
//
// The launcher is a re-execution of the program in the command's place. It names its claim, and becomes the command
// once it is confined. No request names a process or a user: the agent takes both from the kernel. The front and the
// supervisor stay outside the scope, so the job's memory limit does not end them.
//
// Claims are enforced if the run directory has the socket. The file outlasts the agent, so a job does not start
// unconfined while the agent is down. Without the file, a job looks for it twice, and does nothing else.
package enforce
