package main

import (
	"time"

	"golang.org/x/sys/unix"
)

// pinThread restricts the calling thread to one CPU.
func pinThread(cpu int) error {
	var set unix.CPUSet
	set.Set(cpu)
	return unix.SchedSetaffinity(0, &set)
}

// makeThreadRealTime lets the calling thread run before all ordinary threads.
func makeThreadRealTime() error {
	return unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0)
}

// sleepThread sleeps without Go's timers, which depend on other threads.
func sleepThread(d time.Duration) {
	pause := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&pause, nil) // a signal only makes it shorter
}

// processCPUTime returns the CPU time that all threads of a process have used.
func processCPUTime(pid int) (time.Duration, error) {
	// This is what clock_getcpuclockid returns. The times in /proc are too coarse.
	clock := int32(^pid<<3 | 2) //nolint:gosec // a process ID has at most 22 bits
	var used unix.Timespec
	err := unix.ClockGettime(clock, &used)
	return time.Duration(used.Nano()), err
}
