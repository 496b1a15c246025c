//go:build !linux

package setup

import "syscall"

// childAttributes is never reached: CheckSystem requires Linux.
func childAttributes() *syscall.SysProcAttr { return nil }
