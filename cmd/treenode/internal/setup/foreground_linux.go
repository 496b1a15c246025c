package setup

import "syscall"

// childAttributes stops a child when its parent dies. The child has its own process group,
// so that Ctrl-C reaches it only through the parent.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
}
