package devicelock

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

const (
	hostUUID = "0b0c5a1e-9d1f-4c57-8a53-6c1d2e3f4a5b"
	cardUUID = "0b0c5a1e-9d1f-4c57-8a53-6c1d2e3f4a5c"
)

func newDir(t *testing.T) Dir {
	t.Helper()
	d := Dir(filepath.Join(t.TempDir(), "treenode"))
	if host, err := d.Host(); host != "" || err != nil {
		t.Fatalf("without an agent: %q, %v", host, err)
	}
	for range 2 {
		if err := d.Publish(hostUUID, []string{hostUUID, cardUUID}, true); err != nil {
			t.Fatal(err)
		}
	}
	if host, err := d.Host(); host != hostUUID || err != nil {
		t.Fatalf("Host() = %q, %v; want %q", host, err, hostUUID)
	}
	return d
}

func TestHostChangesAndInvalidFile(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	if err := d.Publish(cardUUID, nil, true); err != nil {
		t.Fatal(err)
	}
	if host, err := d.Host(); host != cardUUID || err != nil {
		t.Errorf("Host() = %q, %v; want %q", host, err, cardUUID)
	}
	if err := os.WriteFile(d.path(hostFile), []byte("gpu-1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Host(); err == nil || !strings.Contains(err.Error(), `"gpu-1" is not`) {
		t.Errorf("Host: got error %v, want one that rejects \"gpu-1\"", err)
	}
}

var exclusiveCard = []Device{{Provider: cardUUID, Amount: 1, Capacity: 1}}

// open opens the locks of devices and tries to take them.
func open(t *testing.T, d Dir, devices []Device) (l *Locks, locked bool) {
	t.Helper()
	l, err := d.Locks(devices)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	busy, err := l.TryLock()
	if err != nil {
		t.Fatal(err)
	}
	return l, len(busy) == 0
}

// A lock lasts until the last process that inherited it is gone, and those processes are named.
// The test is not parallel, because the child would inherit other tests' locks.
func TestInheritedLock(t *testing.T) {
	d := newDir(t)
	first, _ := open(t, d, exclusiveCard)
	child := exec.Command("sleep", "1000")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	first.Close()
	second, locked := open(t, d, exclusiveCard)
	if who := Holders(cardUUID); locked || !strings.Contains(who, "(sleep)") || strings.Contains(who, "devicelock.test") {
		t.Errorf("locked: %v; %q is named", locked, who)
	}
	if err := child.Process.Kill(); err != nil {
		t.Error(err)
	}
	_ = child.Wait() // it was killed
	if busy, err := second.TryLock(); len(busy) != 0 || err != nil {
		t.Errorf("after the holder was killed, TryLock() = %v, %v; want no busy device", busy, err)
	}
}

func TestTryLockTakesAllOrNone(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	open(t, d, exclusiveCard)
	other := []Device{{Provider: hostUUID, Amount: 1, Capacity: 1}}
	for _, devices := range [][]Device{{other[0], exclusiveCard[0]}, {exclusiveCard[0], other[0]}} {
		if _, locked := open(t, d, devices); locked {
			t.Fatalf("got the locks of %v, want none because one has a holder", devices)
		}
		if busy, err := d.Busy(other); len(busy) != 0 || err != nil {
			t.Errorf("the free lock was kept: %v, %v", busy, err)
		}
	}
}

func TestBusyLockIsFoundAnywhereInAList(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	open(t, d, exclusiveCard)
	// The agent publishes again while jobs run.
	if err := d.Publish(hostUUID, []string{hostUUID, cardUUID}, true); err != nil {
		t.Fatal(err)
	}
	withoutFile := Device{Provider: "unknown/device", Amount: 1, Capacity: 1}
	others := []Device{withoutFile, {Provider: hostUUID, Amount: 1, Capacity: 1}, JobMark}
	for _, card := range []Device{exclusiveCard[0], {Provider: cardUUID, Amount: 1, Capacity: 4}} {
		for at := range len(others) + 1 {
			devices := slices.Insert(slices.Clone(others), at, card)
			if busy, err := d.Busy(devices); !slices.Equal(busy, []Device{card}) || err != nil {
				t.Errorf("Busy(%v) = %v, %v; want %v", devices, busy, err, card)
			}
		}
	}
}

func TestLockAllExcludesEveryJob(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	devices := []Device{{Provider: hostUUID, Amount: 1, Capacity: 1}, exclusiveCard[0], JobMark}
	for _, device := range devices {
		job, _ := open(t, d, []Device{device})
		if _, err := d.LockAll(); !errors.As(err, new(*BusyError)) {
			t.Fatalf("while %v is locked: got %v, want a *BusyError", device, err)
		}
		job.Unlock()
	}
	all, err := d.LockAll()
	if err != nil {
		t.Fatal(err)
	}
	defer all.Close()
	if busy, err := d.Busy(devices); !slices.Equal(busy, devices) || err != nil {
		t.Errorf("Busy() = %v, %v; want %v", busy, err, devices)
	}
}

func TestSharedDevice(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	try := func(amount int64, want bool) *Locks {
		t.Helper()
		l, locked := open(t, d, []Device{{Provider: cardUUID, Amount: amount, Capacity: 4}})
		if locked != want {
			t.Fatalf("%d of 4: locked is %v", amount, locked)
		}
		return l
	}
	first := try(1, true)
	try(2, true)
	try(4, false)
	try(2, false)
	try(1, true)
	try(1, false)
	first.Unlock()
	try(1, true)
}

// Turning locking off keeps the lock files, which running jobs may hold.
func TestNoLocks(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	if err := d.Publish(hostUUID, []string{cardUUID}, false); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Locks(exclusiveCard); !errors.Is(err, ErrNoLocks) {
		t.Errorf("Locks: got error %v, want ErrNoLocks", err)
	}
	if _, err := os.Stat(d.path(locksDir, cardUUID)); err != nil {
		t.Error(err)
	}
	if err := d.Publish(hostUUID, []string{cardUUID}, true); err != nil {
		t.Fatal(err)
	}
	l, err := d.Locks(exclusiveCard)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if _, err := Dir(t.TempDir()).Locks(nil); !errors.Is(err, ErrNoLocks) {
		t.Errorf("without a directory: %v", err)
	}
}

func TestOnlySingleDevicesHaveLocks(t *testing.T) {
	t.Parallel()
	for total, want := range map[int64]bool{1: true, 2: false} {
		p := wire.Provider{Inventories: map[string]wire.InventoryUsage{"PGPU": {Inventory: wire.Inventory{Total: total}}}}
		if _, got := (Claimed{p, map[string]int64{"PGPU": 1}}).Device(); got != want {
			t.Errorf("a provider with %d GPUs has a lock: %v", total, got)
		}
	}
}

func TestHoldersNotVisible(t *testing.T) {
	if got := Holders("no-such-file"); got != "a process of another user" {
		t.Errorf("Holders() = %q, want \"a process of another user\"", got)
	}
}

func TestOnlyDevicesAreReportedWithoutALock(t *testing.T) {
	t.Parallel()
	l, _ := open(t, newDir(t), []Device{{Provider: "new/a"}, exclusiveCard[0], {Provider: "new/b"}, {Provider: "new/node", Class: "VCPU"}})
	for provider, want := range map[string]bool{"new/a": true, "new/b": true, cardUUID: false, "new/node": false} {
		if got := l.Missing(provider); got != want {
			t.Errorf("Missing(%s) = %t, want %t", provider, got, want)
		}
	}
}
