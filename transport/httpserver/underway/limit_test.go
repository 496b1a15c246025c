package underway

import (
	"runtime/debug"
	"testing"
)

// A small node has a small budget, but still serves its largest request alone.
func TestDefaultFollowsMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(240 << 20))
	m := New(0)
	release, ok := m.TakeBody(requestFrom("192.0.2.1:1"), 8<<20)
	if !ok {
		t.Fatal("a body of 8 MiB is refused although nothing else is in progress")
	}
	defer release()
	if _, ok := m.TakeBody(requestFrom("192.0.2.2:1"), 1<<20); ok {
		t.Error("a second large body is accepted, want it refused with a memory limit of 240 MiB")
	}
}
