package search

import (
	"runtime/debug"
	"testing"
)

func TestSlotsFollowMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(256 << 20))
	if got := cap(NewSlots(0)); got != minSlots {
		t.Errorf("got %d slots with 256 MiB, want %d", got, minSlots)
	}
}
