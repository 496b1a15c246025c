package servecmd

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCollectorPercent(t *testing.T) {
	for _, c := range []struct {
		live uint64
		want int
	}{
		{0, 300}, {40 << 20, 300}, {80 << 20, 200}, {160 << 20, 100}, {200 << 20, 80}, {320 << 20, 60}, {1 << 30, 60}, {1 << 40, 60},
	} {
		if got := gcPercentFor(c.live); got != c.want {
			t.Errorf("with %d MiB alive: %d, want %d", c.live>>20, got, c.want)
		}
	}
}

func TestHeapExpected(t *testing.T) {
	dir := t.TempDir()
	if got := expectedHeapSize(dir); got != 2*minHeadroom {
		t.Errorf("%d without a snapshot", got)
	}
	for name, size := range map[string]int{"older": 1000, "newer": 3000} {
		if err := os.MkdirAll(filepath.Join(dir, "snapshots", name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "snapshots", name, "state.bin"), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := expectedHeapSize(dir); got != 2*minHeadroom+9000 {
		t.Errorf("expectedHeapSize() = %d, want %d", got, 2*minHeadroom+9000)
	}
}

func TestGCDue(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		live, goal, now uint64
		want            bool
	}{
		{0, 4 * mib, 3 * mib, false},            // no collection yet
		{50 * mib, 150 * mib, 110 * mib, false}, // a small heap is collected quickly
		{800 * mib, 1200 * mib, 1000 * mib, false},
		{800 * mib, 1200 * mib, 1050 * mib, true},
		{800 * mib, 1200 * mib, 1100 * mib, false}, // the runtime may have started already
		{800 * mib, 700 * mib, 900 * mib, false},
		{800 * mib, 1200 * mib, 700 * mib, false},
	} {
		if got := gcDue(c.live, c.goal, c.now); got != c.want {
			t.Errorf("%d of %d MiB, %d alive: %v", c.now/mib, c.goal/mib, c.live/mib, got)
		}
	}
}

func TestNoHugePagesNearTheMemoryLimit(t *testing.T) {
	const heapSize = 320 << 20
	for limit, want := range map[int64]int{128 << 20: 0, 512 << 20: 0, 1 << 30: heapSize} {
		if got := hugePageBytes(heapSize, limit); got != want {
			t.Errorf("hugePageBytes(%d, %d) = %d, want %d", heapSize, limit, got, want)
		}
	}
}
