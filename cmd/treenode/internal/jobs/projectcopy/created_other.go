//go:build !linux

package projectcopy

import "time"

func created(path string) time.Time { return modified(path) }
