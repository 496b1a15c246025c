package waiter

import (
	"io/fs"
	"os"
	"syscall"
	"testing"
	"testing/fstest"
)

func TestMayReplace(t *testing.T) {
	const installer, stranger = 70001, 70002
	file := func(owner int, mode fs.FileMode) fs.FileInfo {
		info, err := fs.Stat(fstest.MapFS{"f": {Mode: mode, Sys: &syscall.Stat_t{Uid: uint32(owner)}}}, "f") //nolint:gosec // a user ID
		if err != nil {
			t.Fatal(err)
		}
		return info
	}
	for _, c := range []struct {
		owner int
		mode  fs.FileMode
		want  bool
	}{
		{0, 0o755, true}, {os.Getuid(), 0o775, true}, {installer, 0o755, true},
		{stranger, 0o755, false}, {0, 0o777, false}, {0, fs.ModeNamedPipe | 0o755, false},
	} {
		if got := mayReplace(file(installer, 0o755), file(c.owner, c.mode)); got != c.want {
			t.Errorf("a file of user %d with the mode %v: got %v, want %v", c.owner, c.mode, got, c.want)
		}
	}
}

func TestAllowanceCoversOnlyWhatItHas(t *testing.T) {
	own := Allowance{Groups: []int{10, 20}, Amounts: []uint64{4, 20}}
	for _, c := range []struct {
		other Allowance
		want  bool
	}{
		{own, true},
		{Allowance{Groups: []int{20}, Amounts: []uint64{3, 19}}, true},
		{Allowance{Amounts: []uint64{4, 20, 1}}, true}, // another release may know more limits
		{Allowance{Amounts: []uint64{5, 20}}, false},
		{Allowance{Amounts: []uint64{4, 21}}, false},
		{Allowance{Groups: []int{30, 10}}, false},
		{Allowance{Groups: []int{10, 30}}, false},
	} {
		if got := own.covers(c.other); got != c.want {
			t.Errorf("%v covers %v: got %v, want %v", own, c.other, got, c.want)
		}
	}
}
