package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func packed(t testing.TB, cmd Command) []byte {
	t.Helper()
	b, err := cmd.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// repack converts a plain command to the packed encoding and checks that both decode equally.
func repack(t testing.TB, plain []byte) []byte {
	t.Helper()
	cmd, err := DecodeCommand(plain)
	if err != nil {
		t.Fatal(err)
	}
	b := packed(t, cmd)
	back, err := DecodeCommand(b)
	if err != nil || !IsPacked(b) || IsPacked(plain) {
		t.Fatalf("%x is packed as %x, and read with %v", plain, b, err)
	}
	if again, err := back.Encode(); err != nil || !bytes.Equal(again, plain) {
		t.Fatalf("%x is packed as %x, which is %x, %v", plain, b, again, err)
	}
	return b
}

// Packed and plain commands produce the same state.
func TestPackedLogMatchesPlain(t *testing.T) {
	r := random(t)
	h := newHistory(t, r, 600, LevelRules)
	other := New(nil)
	if _, err := other.Apply(1, EncodeLevel(start, LevelRules, [16]byte{})); err != nil {
		t.Fatal(err)
	}
	for i, l := range h.commands {
		if _, err := other.Apply(uint64(i+2), EncodeBatch(l.at, [][]byte{repack(t, l.command)})); err != nil {
			t.Fatal(err)
		}
	}
	if h.m.View().Digest() != other.View().Digest() {
		t.Error("the states differ")
	}
	full, err := fullCommand(t).Encode()
	if err != nil {
		t.Fatal(err)
	}
	repack(t, full)
}

// manyConsumers returns the command that the Placement API builds for a claim with n consumers.
func manyConsumers(n int) Command {
	cmd := Command{RequestID: clusterID(start, 1)}
	claim := tree.Claim{}
	for i := range n {
		cmd.Txn.Preconditions = append(cmd.Txn.Preconditions, tree.Precondition{Kind: tree.ConsumerAbsent, Consumer: uuid(1000 + i)})
		c := tree.ConsumerClaim{Consumer: uuid(1000 + i), Project: strings.Repeat("a", 32), User: strings.Repeat("b", 32), Type: "INSTANCE"}
		for _, class := range []string{"VCPU", "MEMORY_MB", "DISK_GB"} {
			c.Allocations = append(c.Allocations, tree.AllocationOf{Provider: tree.ByUUID(uuid(i % 40)), Class: class, Amount: 1000})
		}
		claim.Consumers = append(claim.Consumers, c)
	}
	cmd.Txn.Ops = []tree.Op{claim}
	return cmd
}

// Providers, classes and owners are encoded once, so each consumer costs little more than its UUID in
// the claim and in its precondition.
func TestPackedSize(t *testing.T) {
	const n = 10_000
	cmd := manyConsumers(n)
	b := packed(t, cmd)
	if limit := n*56 + 2000; len(b) > limit {
		t.Errorf("%d consumers take %d bytes, more than %d", n, len(b), limit)
	}
	if back, err := DecodeCommand(b); err != nil || !reflect.DeepEqual(back, cmd) {
		t.Errorf("it is read as another one, %v", err)
	}
}

func TestPackedIsStrict(t *testing.T) {
	id := requestID(start, 1)
	begin := append(bytes.Clone(packedMark[:]), packedVersion)
	begin = append(begin, id[:]...)
	begin = append(begin, 0, 2) // no preconditions, two operations
	with := func(rest ...byte) []byte { return append(bytes.Clone(begin), rest...) }
	other := with()
	other[len(packedMark)]++
	for _, c := range []struct {
		command []byte
		want    string
	}{
		{with(18, 0, 1, 'a', 18, 1), ""},
		{with(18, 0, 1, 'a', 18, 0, 1, 'b'), ""},
		{with(18, 0, 1, 'a', 18, 0, 1, 'a'), "same name twice"},
		{with(18, 0, 1, 'a', 18, 2), "name 2 before defining"},
		{with(18, 1, 18, 1), "name 1 before defining"},
		{with(18, 0, 1, 'a', 18), "unexpected end"},
		{with(18, 0, 1, 'a', 18, 1, 0), "after the last field"},
		{other, "unknown version 2"},
		{append(bytes.Clone(begin[:17]), packedMark[:]...), "all bits set"},
	} {
		_, err := DecodeCommand(c.command)
		if c.want == "" && err != nil {
			t.Errorf("%x: got %v, want no error", c.command, err)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%x: got %v, want %q", c.command, err, c.want)
		}
	}
	if _, err := (Command{RequestID: packedMark}).Encode(); err == nil {
		t.Error("a command whose request id is the mark is written")
	}
}

func FuzzDecodePacked(f *testing.F) {
	for _, b := range goldenSeeds(f, "command_") {
		f.Add(b)
	}
	f.Add(packed(f, fullCommand(f)))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = append(append(bytes.Clone(packedMark[:]), packedVersion), b[min(len(b), len(packedMark)+1):]...)
		var cmd Command
		var err error
		bounded(t, b, 64<<10, func() { cmd, err = DecodeCommand(b) })
		if err != nil {
			return
		}
		if again, err := cmd.Pack(); err != nil || !bytes.Equal(again, b) {
			t.Errorf("%x is read, but written as %x, %v", b, again, err)
		}
	})
}
