package persistent

import (
	"slices"
	"testing"
)

func TestTalliesFollowChanges(t *testing.T) {
	var a Array[int, int]
	e := new(Edit)
	for i := range uint32(LargeBlock) {
		a.Set(e, i, new(7))
	}
	check := func(what string, a *Array[int, int], size uint32, want ...Tally) {
		t.Helper()
		if got := a.Tallies(0, size, func(a, b *int) bool { return *a == *b }); !slices.Equal(got, want) {
			t.Errorf("%s: got %v in a block of %d, want %v", what, got, size, want)
		}
	}
	check("at first", &a, LargeBlock, Tally{0, LargeBlock})
	a.Set(e, 3, new(8))
	check("after a change in place", &a, SmallBlock, Tally{0, SmallBlock - 1}, Tally{3, 1})
	check("after a change in place", &a, LargeBlock, Tally{0, LargeBlock - 1}, Tally{3, 1})
	b := a
	b.Set(new(Edit), 0, nil)
	check("in a copy", &b, LargeBlock, Tally{1, LargeBlock - 2}, Tally{3, 1})
	check("in the original", &a, LargeBlock, Tally{0, LargeBlock - 1}, Tally{3, 1})
	for i := range uint32(maxTallies) {
		b.Set(new(Edit), 100+i*SmallBlock, new(100+int(i)))
	}
	check("with too many kinds", &b, LargeBlock)
}
