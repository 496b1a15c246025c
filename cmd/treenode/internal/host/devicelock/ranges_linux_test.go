package devicelock

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// wantLocked tries to take one lock.
func wantLocked(t *testing.T, d Dir, device Device, want bool) *Locks {
	t.Helper()
	l, got := open(t, d, []Device{device})
	if got != want {
		t.Fatalf("%+v: locked is %t, want %t", device, got, want)
	}
	return l
}

func TestJobsOnOneClaimTakeTurns(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	share := func(claim string) Device { return Device{Provider: cardUUID, Claim: claim, Amount: 1, Capacity: 2} }
	first := wantLocked(t, d, share("ann"), true)
	wantLocked(t, d, share("ann"), false)
	wantLocked(t, d, share("bob"), true)
	first.Unlock()
	wantLocked(t, d, share("ann"), true)
}

func TestAmountsAreCounted(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	memory := func(claim string, amount int64) Device {
		return Device{Provider: hostUUID, Claim: claim, Class: "MEMORY_MB", Amount: amount, Capacity: 2_000_000}
	}
	var first *Locks
	for i := range 19 {
		first = wantLocked(t, d, memory(fmt.Sprint("claim", i), 100_000), true)
	}
	wantLocked(t, d, memory("large", 100_001), false)
	wantLocked(t, d, memory("last", 100_000), true)
	wantLocked(t, d, memory("last", 100_000), true) // another job on that claim
	wantLocked(t, d, memory("small", 1), false)
	wantLocked(t, d, Device{Provider: hostUUID, Claim: "small", Class: "VCPU", Amount: 4, Capacity: 4}, true)
	first.Unlock()
	wantLocked(t, d, memory("small", 1), true)

	if got := Holders(hostUUID); !strings.Contains(got, "devicelock.test") {
		t.Errorf("the holders are %q, want this process", got)
	}
	if got := d.Owners(); len(got) != 0 {
		t.Errorf("the owners of devices are %v, want none", got)
	}
}

func TestClaimedLocks(t *testing.T) {
	t.Parallel()
	inventory := func(total, capacity int64) wire.InventoryUsage {
		return wire.InventoryUsage{Total: total, Capacity: capacity}
	}
	p := wire.Provider{UUID: hostUUID, Inventories: map[string]wire.InventoryUsage{
		"PGPU": inventory(1, 4), "VCPU": inventory(8, 16), "MEMORY_MB": inventory(900, 800), "CUSTOM_PORT": inventory(9, 9),
		"PCPU": inventory(4, 4), "DISK_GB": inventory(50, 50),
	}}
	got := Claimed{p, map[string]int64{"PGPU": 1, "VCPU": 2, "MEMORY_MB": 300, "DISK_GB": 5, "CUSTOM_PORT": 1}}.Locks("ann")
	want := []Device{
		{Provider: hostUUID, Claim: "ann", Amount: 1, Capacity: 4},
		{Provider: hostUUID, Claim: "ann", Class: "VCPU", Amount: 2, Capacity: 16},
		{Provider: hostUUID, Claim: "ann", Class: "MEMORY_MB", Amount: 300, Capacity: 800},
		{Provider: hostUUID, Claim: "ann", Class: "DISK_GB", Amount: 5, Capacity: 50},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A claim's cell may lie below, between or above those of the others.
func TestAmountsOnBothSidesOfAClaimAreCounted(t *testing.T) {
	t.Parallel()
	amounts := map[string]int64{"ann": 1, "bob": 2, "eva": 4, "max": 8}
	for _, class := range pooledClasses {
		for last, amount := range amounts {
			d := newDir(t)
			for claim, other := range amounts {
				if claim != last {
					wantLocked(t, d, Device{Provider: hostUUID, Claim: claim, Class: class, Amount: other, Capacity: 15}, true)
				}
			}
			wantLocked(t, d, Device{Provider: hostUUID, Claim: last, Class: class, Amount: amount + 1, Capacity: 15}, false)
			wantLocked(t, d, Device{Provider: hostUUID, Claim: last, Class: class, Amount: amount, Capacity: 15}, true)
		}
	}
}

// The capacity may have been lowered after the claim was made.
func TestAmountAboveTheCapacityIsLockedOnlyAlone(t *testing.T) {
	t.Parallel()
	d := newDir(t)
	cpus := func(claim string, amount int64) Device {
		return Device{Provider: hostUUID, Claim: claim, Class: "VCPU", Amount: amount, Capacity: 4}
	}
	small := wantLocked(t, d, cpus("small", 1), true)
	wantLocked(t, d, cpus("large", 5), false)
	small.Unlock()
	wantLocked(t, d, cpus("large", 5), true)
	wantLocked(t, d, cpus("small", 1), false)
}

// The kernel reports any one lock of a range, and which one depends on the order of the locks.
func TestAmountsAreCountedInAnyOrderOfLocking(t *testing.T) {
	t.Parallel()
	claims := []string{"ann", "bob", "eva", "max", "zoe"}
	slices.SortFunc(claims, func(a, b string) int { return cmp.Compare(cellOf(a), cellOf(b)) })
	for _, order := range [][]int{{0, 1, 2, 3, 4}, {4, 3, 2, 1, 0}, {2, 1, 3, 0, 4}, {2, 3, 1, 4, 0}, {3, 2, 1, 0, 4}} {
		d := newDir(t)
		for n, i := range order {
			cpus := Device{Provider: hostUUID, Claim: claims[i], Class: "VCPU", Amount: 1, Capacity: int64(n)}
			wantLocked(t, d, cpus, n == 0)
			cpus.Capacity++
			wantLocked(t, d, cpus, true)
		}
	}
}
