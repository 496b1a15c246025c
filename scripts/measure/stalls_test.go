package main

import (
	"slices"
	"testing"
	"time"
)

func TestWithoutStalls(t *testing.T) {
	start := time.Now()
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	var requests []request
	for _, r := range [][2]int{{0, 10}, {5, 40}, {90, 2}, {130, 20}, {199, 100}, {300, 3}} { // start, latency
		requests = append(requests, request{at(r[0]), time.Duration(r[1]) * time.Millisecond})
	}
	stalls := []stall{{at(40), at(140)}, {at(200), at(290)}}
	if got, want := withoutStalls(requests, stalls), []time.Duration{3 * time.Millisecond, 10 * time.Millisecond}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if got := withoutStalls(requests, nil); len(got) != len(requests) || !slices.IsSorted(got) {
		t.Errorf("%v without a halt", got)
	}
}

// The monitor starts and stops even without permission for real-time threads.
func TestMonitorStalls(t *testing.T) {
	monitor, err := monitorStalls()
	if err != nil {
		t.Logf("nothing is seen here: %v", err)
	}
	cpus, disk := monitor.end()
	for _, h := range cpus {
		if h.to.Sub(h.from) <= minCPUStall {
			t.Errorf("%v is no halt", h.to.Sub(h.from))
		}
	}
	for _, h := range disk {
		if h.to.Sub(h.from) <= minDiskStall {
			t.Errorf("%v is no slow flush", h.to.Sub(h.from))
		}
	}
}
