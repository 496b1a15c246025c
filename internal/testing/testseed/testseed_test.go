package testseed

import "testing"

func TestGet(t *testing.T) {
	for value, want := range map[string]uint64{"": 1, "0": 0, "42": 42, "18446744073709551615": 1<<64 - 1} {
		t.Setenv("TEST_SEED", value)
		if got := Get(t); got != want {
			t.Errorf("with TEST_SEED=%s, got seed %d, want %d", value, got, want)
		}
	}
}

func TestFreshSeedIsDrawnOnce(t *testing.T) {
	t.Setenv("TEST_SEED", "fresh")
	first := Get(t)
	if first == defaultSeed {
		t.Errorf("got the default seed %d, want another", first)
	}
	if second := Get(t); second != first {
		t.Errorf("the second call got seed %d, want %d again", second, first)
	}
}

func TestInvalidSeed(t *testing.T) {
	for _, value := range []string{"-1", "new", "1.5", "18446744073709551616"} {
		if seed, err := parse(value); err == nil {
			t.Errorf("parse(%q) = %d, want an error", value, seed)
		}
	}
}
