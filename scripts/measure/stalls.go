package main

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"
)

// stall is a period in which a CPU did not run or the disk did not respond.
type stall struct{ from, to time.Time }

// stallMonitor records when the machine itself stalls, as when a hypervisor throttles a virtual machine
// for a tenth of a second. Latency during a stall is not treenode's fault. It also records slow syncs
// of a small, unrelated file.
type stallMonitor struct {
	mu   sync.Mutex
	all  []stall
	disk []stall
	done chan struct{}
	wg   sync.WaitGroup
}

const (
	cpuProbeInterval = time.Millisecond
	// minCPUStall is the shortest delay that counts as a stall. It is above the time that this
	// process's own threads wait for each other.
	minCPUStall = 50 * time.Millisecond
	// diskProbeInterval and minDiskStall are the equivalents for the disk.
	diskProbeInterval = 5 * time.Millisecond
	minDiskStall      = 20 * time.Millisecond
)

// monitorStalls monitors until end is called. It pins a real-time thread to each CPU, so a late wake-up
// cannot be caused by another process. If such threads cannot be created, it returns an error and
// records nothing.
func monitorStalls() (*stallMonitor, error) {
	h := &stallMonitor{done: make(chan struct{})}
	started := make(chan error)
	for cpu := range runtime.NumCPU() {
		h.wg.Go(func() { h.watch(cpu, started) })
	}
	h.wg.Go(func() { h.watchDisk(started) })
	var failed error
	for range runtime.NumCPU() + 1 {
		failed = cmp.Or(<-started, failed)
	}
	return h, failed
}

func (h *stallMonitor) watchDisk(started chan<- error) {
	runtime.LockOSThread()
	file, err := os.CreateTemp("", "treenode-flush-")
	if err == nil {
		defer os.Remove(file.Name()) //nolint:errcheck // a temporary file
		defer file.Close()           //nolint:errcheck // the same
		err = makeThreadRealTime()
	}
	if started <- err; err != nil {
		return
	}
	for tick := time.NewTicker(diskProbeInterval); ; {
		select {
		case <-h.done:
			tick.Stop()
			return
		case <-tick.C:
		}
		before := time.Now()
		_, err := file.WriteAt([]byte(before.String()), 0)
		if err = cmp.Or(err, file.Sync()); err != nil {
			fmt.Printf("the disk: %v\n", err)
			return
		}
		if after := time.Now(); after.Sub(before) > minDiskStall {
			h.mu.Lock()
			h.disk = append(h.disk, stall{before, after})
			h.mu.Unlock()
		}
	}
}

func (h *stallMonitor) watch(cpu int, started chan<- error) {
	runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
	err := pinThread(cpu)
	if err == nil {
		err = makeThreadRealTime()
	}
	if started <- err; err != nil {
		return
	}
	for {
		select {
		case <-h.done:
			return
		default:
		}
		before := time.Now()
		sleepThread(cpuProbeInterval)
		if after := time.Now(); after.Sub(before) > minCPUStall {
			h.mu.Lock()
			h.all = append(h.all, stall{before, after})
			h.mu.Unlock()
		}
	}
}

// end stops monitoring and returns the CPU and disk stalls.
func (h *stallMonitor) end() (cpus, disk []stall) {
	close(h.done)
	h.wg.Wait()
	return h.all, h.disk
}

// request is the timing of one client request.
type request struct {
	began   time.Time
	elapsed time.Duration
}

// withoutStalls returns the sorted latencies of the requests that overlap no stall.
func withoutStalls(requests []request, stalls []stall) []time.Duration {
	var elapsed []time.Duration
	for _, r := range requests {
		if !slices.ContainsFunc(stalls, func(h stall) bool { return h.from.Before(r.began.Add(r.elapsed)) && r.began.Before(h.to) }) {
			elapsed = append(elapsed, r.elapsed)
		}
	}
	slices.Sort(elapsed)
	return elapsed
}
