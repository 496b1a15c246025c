//go:build !linux

package local

import "syscall"

// setDeathSignal does nothing, because only Linux is supported for parent-death
// signals. Elsewhere a child outlives a parent that is killed.
func setDeathSignal(*syscall.SysProcAttr, syscall.Signal) {}
