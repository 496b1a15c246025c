package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// Every decoder must handle any input without panicking or using much memory, and accepted input must
// re-encode to the same bytes.

// goldenSeeds returns the golden files whose names have the prefix.
func goldenSeeds(f *testing.F, prefix string) [][]byte {
	f.Helper()
	paths, err := filepath.Glob(filepath.Join(goldenDir, prefix+"*.hex"))
	if err != nil || len(paths) == 0 {
		f.Fatalf("golden files %s*: %d, %v", prefix, len(paths), err)
	}
	var seeds [][]byte
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			f.Fatal(err)
		}
		b, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
		if err != nil {
			f.Fatal(err)
		}
		seeds = append(seeds, b)
	}
	return seeds
}

// bounded runs a decoder and fails if it allocates too much. base is the allowance that does not depend
// on the input.
func bounded(t *testing.T, input []byte, base uint64, decode func()) {
	t.Helper()
	if allocated := allocatedBy(decode); allocated > base+allocationFactor*uint64(len(input)) {
		t.Errorf("%d bytes were allocated for an input of %d", allocated, len(input))
	}
}

func FuzzDecodeCommand(f *testing.F) {
	id := requestID(start, 1)
	for _, op := range goldenSeeds(f, "op_") {
		f.Add(append(append(id[:], 0, 1), op...))
	}
	for _, p := range goldenSeeds(f, "precondition_") {
		f.Add(append(append(append(id[:], 1), p...), 0))
	}
	for _, command := range goldenSeeds(f, "command_") {
		f.Add(command)
	}
	all, err := fullCommand(f).Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(all)
	f.Fuzz(func(t *testing.T, b []byte) {
		var cmd Command
		var err error
		bounded(t, b, 64<<10, func() { cmd, err = DecodeCommand(b) })
		if err != nil {
			return
		}
		write := cmd.Encode
		if IsPacked(b) {
			write = cmd.Pack
		}
		if again, err := write(); err != nil || !bytes.Equal(again, b) {
			t.Errorf("%x is read, but written as %x, %v", b, again, err)
		}
	})
}

// encodeEntry writes what DecodeEntry read.
func encodeEntry(e Entry) []byte {
	switch e.Kind {
	case KindMark:
		return EncodeMark(e.At)
	case KindCheckpoint:
		return EncodeCheckpoint(e.At, e.Marked, e.Digest)
	case KindOrigins, KindJoinToken, KindLevel, KindGiveUp, KindResume, KindSetTime, KindQueue:
		c := &codec{}
		c.entry(&e)
		return c.buf
	case KindBatch:
	}
	return EncodeBatch(e.At, e.Commands)
}

func FuzzDecodeEntry(f *testing.F) {
	for _, b := range goldenSeeds(f, "entry_") {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		bounded(t, b, 64<<10, func() {
			e, err := DecodeEntry(b)
			if err != nil {
				return
			}
			if again := encodeEntry(e); !bytes.Equal(again, b) {
				t.Errorf("%x is read, but written as %x", b, again)
			}
		})
	})
}

// FuzzApply feeds any entry to a machine: it is applied or halts the machine,
// and never panics. What it covers depends on map seeds, so that minimising an
// input rarely ends: use -fuzzminimizetime 10x.
func FuzzApply(f *testing.F) {
	for _, b := range goldenSeeds(f, "entry_") {
		f.Add(b)
	}
	for _, op := range goldenSeeds(f, "op_") {
		id := requestID(start, 1)
		f.Add(EncodeBatch(start, [][]byte{append(append(id[:], 0, 1), op...)}))
	}
	withConditions := tree.Claim{Consumers: []tree.ConsumerClaim{claimNeeding(1, "spare", "VCPU", "anchor=x|trait=A below=host trait=B|C")}}
	f.Add(EncodeBatch(start, [][]byte{encoded(f, requestID(start, 1<<20), txn(withConditions))}))
	j := newTestLog(f, nil)
	j.seedState()
	oldest := snapshot(f, j.m.View())
	j.level(Level)
	newest := snapshot(f, j.m.View())
	apply := func(t *testing.T, base, b []byte) {
		m := New(nil)
		if err := m.Restore(bytes.NewReader(base), tree.RunInline); err != nil {
			t.Fatal(err)
		}
		before := m.View()
		results, err := m.Apply(before.Index+1, b)
		switch {
		case err != nil && m.Halted() == nil:
			t.Errorf("got a running machine after the error %v, want it halted", err)
		case err != nil && m.View() != before:
			t.Errorf("got a new view after the error %v, want the previous one", err)
		case err != nil && results != nil:
			t.Errorf("got the results %+v with the error %v, want none", results, err)
		case err != nil && strings.HasPrefix(m.Halted().Cause, "panic"):
			t.Errorf("Apply() panicked, want a result or an ordinary error: %v\n%s", err, m.Halted().Stack)
		case err == nil:
			if err := m.View().Tree.Check(); err != nil {
				t.Error(err)
			}
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		apply(t, oldest, b)
		apply(t, newest, b)
	})
}

func FuzzDecodeResult(f *testing.F) {
	for _, b := range goldenSeeds(f, "result") {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var r Result
		var err error
		bounded(t, b, 64<<10, func() { r, err = DecodeResult(b) })
		if err != nil {
			return
		}
		if again := r.Encode(); !bytes.Equal(again, b) {
			t.Errorf("%x is read, but written as %x", b, again)
		}
	})
}

// FuzzReadSnapshot appends a valid checksum to every input, so that it reaches the decoder.
func FuzzReadSnapshot(f *testing.F) {
	for _, b := range goldenSeeds(f, "snapshot") {
		f.Add(b[:len(b)-sha256.Size])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var v *View
		var err error
		b = withChecksum(b)
		bounded(t, b, 16*snapshotChunkSize, func() { v, err = ReadSnapshot(bytes.NewReader(b), tree.RunInline) })
		if err != nil {
			return
		}
		if again := snapshot(t, v); !bytes.Equal(again, b) {
			t.Errorf("%x is read, but written as %x", b, again)
		}
		if v.requests.bytes < 0 || v.requests.byID.Len()*resultOverhead > v.requests.bytes {
			t.Errorf("%d answers of %d bytes", v.requests.byID.Len(), v.requests.bytes)
		}
	})
}

// withChecksum appends the checksum to a snapshot's records.
func withChecksum(records []byte) []byte {
	sum := sha256.Sum256(records)
	return append(bytes.Clone(records), sum[:]...)
}
