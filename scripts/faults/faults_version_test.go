package main

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/scripts/stage"
)

// Version faults are supported only with a suitable previous binary.
func TestPreviousUnsupported(t *testing.T) {
	const knows = "  --checkpoint-interval duration"
	for _, c := range []struct{ previous, help, want string }{
		{"", knows, "no -previous program is given"},
		{"treenode", "  --listen string", "the previous program's serve has no flag --checkpoint-interval"},
		{"treenode", knows, ""},
	} {
		why := previousUnsupportedReason(options{previous: c.previous}, c.help)
		if got := (abilities{previous: why}).unsupportedReason(fault{older: someOlder}); got != c.want {
			t.Errorf("%q: %q, want %q", c.previous, got, c.want)
		}
	}
}

func TestClashes(t *testing.T) {
	inside := failpointFaults()[0].name
	for _, c := range []struct {
		chosen []string
		want   bool
	}{
		{[]string{"kill-leader", "rolling-upgrade"}, false},
		{[]string{"kill-leader", inside}, false},
		{[]string{inside, "mixed-versions"}, true},
	} {
		if got := needsBothBuilds(c.chosen); got != c.want {
			t.Errorf("needsBothBuilds(%v) = %t; want %t", c.chosen, got, c.want)
		}
	}
}

// Both versions are always present.
func TestSomeOlder(t *testing.T) {
	for seed := range uint64(50) {
		r := &run{rng: rand.New(rand.NewPCG(seed, 0)), fleet: &stage.Cluster{Member: slices.Repeat([]bool{true}, 3)}} //nolint:gosec // repeatable, not secret
		if n := len(someOlder(r)); n < 1 || n > 2 {
			t.Errorf("seed %d: %d of 3", seed, n)
		}
	}
}

// A node that may be downgraded writes no entries that the previous version cannot read. Other
// nodes run with the defaults.
func TestRollbackEnv(t *testing.T) {
	r := &run{plan: plan{Faults: []string{rollingUpgradeName}, previous: "old", entryLevel: 12}, older: map[int]bool{0: true}}
	for _, c := range []struct {
		node    int
		round   upgradeRound
		program string
		env     []string
	}{
		{0, reversibleUpgrade, "old", nil},
		{1, reversibleUpgrade, "", []string{"TREENODE_ENTRY_LEVEL=12"}},
		{0, downgrade, "old", nil},
		{1, downgrade, "", []string{"TREENODE_ENTRY_LEVEL=12"}},
		{0, finalUpgrade, "old", nil},
		{1, finalUpgrade, "", nil},
	} {
		r.round = c.round
		if program, env := r.programOf(c.node); program != c.program || !slices.Equal(env, c.env) {
			t.Errorf("node %d in round %d: got %q %q, want %q %q", c.node, c.round, program, env, c.program, c.env)
		}
	}
}

// A bare -previous means the last release.
func TestWithRelease(t *testing.T) {
	for args, want := range map[string]string{
		"-runs 1":              "-runs 1",
		"-previous v1 -runs 1": "-previous v1 -runs 1",
		"-previous -runs 1":    "-previous " + stage.LastRelease + " -runs 1",
		"-runs 1 --previous":   "-runs 1 --previous " + stage.LastRelease,
	} {
		if got := strings.Join(withRelease(strings.Fields(args)), " "); got != want {
			t.Errorf("%s: %s, want %s", args, got, want)
		}
	}
}
