package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/treenode/treenode/fsm/tree"
)

func wantSameView(t testing.TB, want, have *View) {
	t.Helper()
	if have.Index != want.Index || have.logTime != want.logTime || have.Tree.Revision() != want.Tree.Revision() {
		t.Fatalf("index %d, log time %d, revision %d; want %d, %d, %d",
			have.Index, have.logTime, have.Tree.Revision(), want.Index, want.logTime, want.Tree.Revision())
	}
	if have.Digest() != want.Digest() {
		t.Fatal("the digests differ")
	}
	wantSameRequests(t, want, have)
	c := comparison{used: map[string]bool{}}
	if diff := c.diff(reflect.ValueOf(have.Tree), reflect.ValueOf(want.Tree)); diff != "" {
		t.Fatalf("the digests are equal, but not State%s", diff)
	}
}

func TestRecordsRoundTrip(t *testing.T) {
	later := filled[tree.Meta](t)
	roundTrip(t, snapshotHeader{1000, start, later, uuid(7), nil, uuid(8), "other", TicketKey{[16]byte{1}, start}, queueMark{true, 900}}, (*codec).headerWithClosed)
	expired := filled[tree.ExpiredClaim](t)
	expired.Hold.IdleStop = 0 // an expiry withdraws a notice
	roundTrip(t, expired, (*codec).expiredClaim)
	roundTrip(t, filled[tree.IdleNoticeRecord](t), (*codec).idleNotice)
	roundTrip(t, filled[tree.UnclaimedRecord](t), (*codec).unclaimedRecord)
	roundTrip(t, filled[tree.Job](t), (*codec).jobWithFields)
	roundTrip(t, filled[tree.CancellationRecord](t), (*codec).cancellation)
	roundTrip(t, filled[tree.StoppingJobs](t), (*codec).stopping)
	later.ResumableFrom, later.PoolsClosed = 0, false // older headers lack them
	first := later
	first.Rules = tree.RulesFirst
	roundTrip(t, first, (*codec).meta)
	roundTrip(t, filled[tree.TermRecord](t), (*codec).term)
	roundTrip(t, filled[tree.ProviderRecord](t), (*codec).provider)
	roundTrip(t, filled[tree.ConsumerRecord](t), (*codec).consumer)
	roundTrip(t, snapshotHeader{1000, start, first, uuid(7), nil, tree.UUID{}, "", TicketKey{}, queueMark{}}, (*codec).header)
	tokens := []JoinToken{{ID: "a", Hash: [32]byte{0: 1, 31: 2}, Node: "n4", By: "ann", Made: start, Expires: start + 1, UsedBy: "n4@x", Used: start + 2}}
	roundTrip(t, snapshotHeader{1000, start, first, uuid(7), tokens, tree.UUID{}, "", TicketKey{}, queueMark{}}, (*codec).headerWithTokens)
	roundTrip(t, snapshotHeader{1000, start, later, uuid(7), tokens, uuid(8), "other", TicketKey{}, queueMark{}}, (*codec).headerWithRules)
	roundTrip(t, storedResult{id: uuid(1), fingerprint: fingerprint{0: 1, 15: 2}, index: 3000, revision: 4000, outcome: []byte("outcome")}, (*codec).storedResult)
	roundTrip(t, recordCounts{0, 1, 2, 300, 4, 5, 6}, snapshotFormats[snapshotVersion].counts)
}

func TestSnapshotRoundTrips(t *testing.T) {
	j := newTestLog(t, nil)
	for _, furnish := range []func(){
		func() {},
		j.seedState,
		func() { j.mustReject(tree.CodeTraitNotFound, tree.RemoveTrait{Trait: "CUSTOM_NOBODY"}) },
		func() { j.at += 61 * minute; j.mustApply(tree.CreateTrait{Trait: "CUSTOM_LATE"}) },
		func() { j.index += 100; j.m.Advance(j.index) },
	} {
		furnish()
		before := j.m.View()
		b := snapshot(t, before)
		var both bytes.Buffer
		if digest, err := before.WriteSnapshotDigest(&both); err != nil || digest != before.Digest() || !bytes.Equal(both.Bytes(), b) {
			t.Errorf("in one walk: digest %x, %v", digest, err)
		}
		m := New(nil)
		// A reader that gives one byte at a time, as a network may.
		if err := m.Restore(iotest.OneByteReader(bytes.NewReader(b)), tree.RunInline); err != nil {
			t.Fatal(err)
		}
		wantSameView(t, before, m.View())
		if err := m.View().Tree.Check(); err != nil {
			t.Error(err)
		}
		if !bytes.Equal(snapshot(t, m.View()), b) {
			t.Error("the restored view is written differently")
		}
	}
	v := smallView(t)
	back, err := ReadSnapshot(bytes.NewReader(snapshot(t, v)), tree.RunInline)
	if err != nil {
		t.Fatal(err)
	}
	wantSameView(t, v, back)
}

// TestRestoreReplacesEverything restores over a machine that has other things.
func TestRestoreReplacesEverything(t *testing.T) {
	j := newTestLog(t, nil)
	j.seedState()
	v := smallView(t)
	if err := j.m.Restore(bytes.NewReader(snapshot(t, v)), tree.RunInline); err != nil {
		t.Fatal(err)
	}
	wantSameView(t, v, j.m.View())
	j.index = v.Index
	j.mustApply(tree.CreateTrait{Trait: "CUSTOM_A"})
}

// TestDigestSeesEverything makes one change at a time. The digests must differ from each other and not
// just from the original, which the revision alone would ensure.
func TestDigestSeesEverything(t *testing.T) {
	seen := map[[32]byte]string{}
	sameEffect := map[[2]string]bool{
		{"remove subtree", "remove provider"}:                        true,
		{"upsert inventories", "add inventories"}:                    true,
		{"mark a claim as unused", "set when a claim was last seen"}: true, // neither has an effect by itself
		{"give an idle notice", "mark a claim as unused"}:            true, // a notice or a stop has no effect without an idle limit
		{"release clean", "release"}:                                 true, // no inventory of the seeded state needs cleaning
		{"open the pools", "stop an idle claim"}:                     true, // the digest does not cover whether the pools are closed
		{"close the pools", "open the pools"}:                        true,
		{"stop an idle claim", "give an idle notice"}:                true,
	}
	for _, d := range opSamples() {
		j := newTestLog(t, nil)
		j.seedState()
		digest := j.m.View().Digest()
		seen[digest] = "nothing"
		j.mustApply(d.op)
		digest = j.m.View().Digest()
		if other, ok := seen[digest]; ok && !sameEffect[[2]string{d.name, other}] && !sameEffect[[2]string{other, d.name}] {
			t.Errorf("%s and %s lead to the same digest", d.name, other)
		}
		seen[digest] = d.name
	}
	// Stored results, the index and log time do not affect the digest.
	j := newTestLog(t, nil)
	j.seedState()
	before := j.m.View().Digest()
	j.mustReject(tree.CodeTraitNotFound, tree.RemoveTrait{Trait: "CUSTOM_NOBODY"})
	if j.m.View().Digest() != before {
		t.Error("a refusal changed the digest")
	}
}

// TestDeterministicBytes feeds one log to two machines, one of which was
// restored on the way.
func TestDeterministicBytes(t *testing.T) {
	log := func(m *Machine, half func() *Machine) *Machine {
		j := newTestLog(t, nil)
		j.m = m
		j.seedState()
		j.m = half()
		for i, d := range opSamples() {
			j.apply(j.command(d.op)) // earlier operations cause some to be rejected
			if i%5 == 0 {
				j.at += 10 * minute
			}
		}
		return j.m
	}
	a, b := New(nil), New(nil)
	straight := log(a, func() *Machine { return a })
	restored := log(b, func() *Machine {
		m := New(nil)
		if err := m.Restore(bytes.NewReader(snapshot(t, b.View())), tree.RunInline); err != nil {
			t.Fatal(err)
		}
		return m
	})
	if !bytes.Equal(snapshot(t, straight.View()), snapshot(t, restored.View())) {
		t.Error("the snapshots differ")
	}
	if !bytes.Equal(snapshot(t, straight.View()), snapshot(t, straight.View())) {
		t.Error("one view is written in two ways")
	}
}

// TestSnapshotOfOldView checks that later operations of every kind do not affect an earlier view's
// snapshot.
func TestSnapshotOfOldView(t *testing.T) {
	for _, d := range opSamples() {
		j := newTestLog(t, nil)
		j.seedState()
		captured := j.m.View()
		before := snapshot(t, captured)
		j.mustApply(d.op)
		j.at += 2 * 60 * minute // all results expire
		j.mustApply(tree.CreateProvider{UUID: uuid(99), Name: "later"})
		if !bytes.Equal(snapshot(t, captured), before) {
			t.Errorf("%s: the captured view has changed", d.name)
		}
		if bytes.Equal(snapshot(t, j.m.View()), before) {
			t.Errorf("%s: nothing has changed", d.name)
		}
	}
}

// TestWriteWhileApplying writes captures and reads views while entries are
// applied. The race detector watches.
func TestWriteWhileApplying(t *testing.T) {
	j := newTestLog(t, nil)
	j.seedState()
	type capture struct {
		view   *View
		digest [32]byte
	}
	captures := make(chan capture)
	failed := make(chan error, 2)
	for range 2 { // two writers of one view also race if any of them writes to it
		go func() {
			var err error
			for c := range captures {
				for p := range c.view.Tree.Providers(0) {
					_ = len(p.Traits()) + len(p.Aggregates()) + len(p.Inventories())
				}
				var b bytes.Buffer
				err = errors.Join(err, c.view.WriteSnapshot(&b))
				v, readErr := ReadSnapshot(&b, tree.RunInline)
				if err = errors.Join(err, readErr); err == nil && v.Digest() != c.digest {
					err = fmt.Errorf("index %d: what was written is not what was captured", c.view.Index)
				}
			}
			failed <- err
		}()
	}
	for n := range 60 {
		v := j.m.View()
		c := capture{v, v.Digest()}
		captures <- c
		captures <- c
		name := fmt.Sprintf("child%d", n)
		for _, op := range []tree.Op{
			tree.CreateProvider{UUID: uuid(200 + n), Name: name, Parent: tree.ByName("host")},
			tree.ChangeTraits{Provider: tree.ByName(name), Traits: []string{"CUSTOM_FAST", "HW_CPU_X86_AVX"}},
			tree.ChangeTraits{Provider: tree.ByName("spare"), Mode: tree.ChangeMode(n % 3), Traits: []string{"CUSTOM_FAST", "HW_CPU_X86_AVX"}}, //nolint:gosec // below 3
			tree.ChangeAggregates{Provider: tree.ByName("spare"), Mode: tree.ChangeMode(n % 3), Aggregates: []tree.UUID{uuid(50)}},             //nolint:gosec // below 3
			tree.Claim{Consumers: []tree.ConsumerClaim{claim(100+n, "numa0", "VCPU", 1)}},
		} {
			j.mustApply(op)
		}
		j.at += minute * 2
	}
	close(captures)
	for range 2 {
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}
}

// TestLargeRecord has a provider with more devices than fit into any one
// buffer: what grew by many commands must be restored as well.
func TestLargeRecord(t *testing.T) {
	j := newTestLog(t, nil)
	j.mustApply(tree.CreateProvider{UUID: uuid(1), Name: "host"})
	var devices []tree.Device
	metadata := string(bytes.Repeat([]byte("x"), 4096))
	for n := range 4500 {
		devices = append(devices, tree.Device{Class: "PCI_DEVICE", Identifier: fmt.Sprint(n), Metadata: metadata})
	}
	j.mustApply(tree.ChangeResources{Provider: tree.ByName("host"), Devices: devices})
	b := snapshot(t, j.m.View())
	if len(b) < 17<<20 {
		t.Fatalf("the snapshot has %d bytes only", len(b))
	}
	m := New(nil)
	if err := m.Restore(bytes.NewReader(b), tree.RunInline); err != nil {
		t.Fatal(err)
	}
	wantSameView(t, j.m.View(), m.View())
}

// fullDisk takes n bytes.
type fullDisk struct{ n int }

var errFull = errors.New("no space left")

func (d *fullDisk) Write(b []byte) (int, error) {
	if len(b) > d.n {
		return 0, errFull
	}
	d.n -= len(b)
	return len(b), nil
}

func TestWriteErrorsAreReturned(t *testing.T) {
	j := newTestLog(t, nil)
	for n := range 400 { // more than one buffer
		j.mustApply(tree.CreateProvider{UUID: uuid(n + 1), Name: fmt.Sprintf("%0200d", n)})
	}
	size := len(snapshot(t, j.m.View()))
	for _, n := range []int{0, 1, size / 4, size / 2, size - 1} {
		if err := j.m.View().WriteSnapshot(&fullDisk{n}); !errors.Is(err, errFull) {
			t.Errorf("room for %d of %d bytes: error %v", n, size, err)
		}
	}
	if err := j.m.View().WriteSnapshot(&fullDisk{size}); err != nil {
		t.Error(err)
	}
}

func TestReadErrorsAreReturned(t *testing.T) {
	broken := errors.New("broken disk")
	b := snapshot(t, smallView(t))
	for n := range len(b) + 1 {
		from := io.MultiReader(bytes.NewReader(b[:n]), iotest.ErrReader(broken))
		if _, err := ReadSnapshot(from, tree.RunInline); err == nil || n < len(b) && !errors.Is(err, broken) {
			t.Fatalf("a disk broken after %d of %d bytes: %v", n, len(b), err)
		}
	}
}

// Concurrency affects neither the result nor the errors.
func TestReadSnapshot(t *testing.T) {
	runTask := func(task func()) func() {
		done := make(chan struct{})
		go func() {
			defer close(done)
			task()
		}()
		return func() { <-done }
	}
	v := smallView(t)
	b := snapshot(t, v)
	back, err := ReadSnapshot(bytes.NewReader(b), runTask)
	if err != nil {
		t.Fatal(err)
	}
	if err := back.Tree.Check(); err != nil {
		t.Error(err)
	}
	if !bytes.Equal(snapshot(t, back), b) {
		t.Error("it is written in another way than it was read")
	}
	for i := range b {
		bad := bytes.Clone(b)
		bad[i] ^= 1
		if _, err := ReadSnapshot(bytes.NewReader(bad), runTask); !errors.Is(err, ErrSnapshot) || strings.Count(err.Error(), ErrSnapshot.Error()) != 1 {
			t.Errorf("byte %d was altered: %v", i, err)
		}
	}
}

// Snapshots and digests run concurrently with claims, which garbage collection of per-record
// allocations would slow down.
func TestSnapshotDoesNotAllocatePerRecord(t *testing.T) {
	for what, write := range map[string]func(*View) error{
		"a snapshot": func(v *View) error { return v.WriteSnapshot(io.Discard) },
		"a digest":   func(v *View) error { _, err := v.DigestThrough(io.Discard); return err },
	} {
		allocations := func(providers int) float64 {
			j := newTestLog(t, nil)
			scaleHosts(j, providers)
			scaleClaims(j, 0, 2*providers, providers)
			return testing.AllocsPerRun(5, func() {
				if err := write(j.m.View()); err != nil {
					t.Fatal(err)
				}
			})
		}
		// A reused buffer may grow a few more times.
		if small, large := allocations(500), allocations(1000); large > small+5 {
			t.Errorf("%s of 3,000 records: got %v allocations, want the %v of 1,500 records", what, large, small)
		}
	}
}
