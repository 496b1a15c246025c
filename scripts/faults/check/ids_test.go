package check

import (
	"strings"
	"testing"
)

// Consumer 0 holds the ids 1 and 2, and consumer 1 holds 3. Then consumer 0 claims the given amounts in turn.
func TestIDs(t *testing.T) {
	for name, c := range map[string]struct {
		amounts []int8
		read    string // the ids of consumer 0 afterwards
		want    []Rule
	}{
		"unchanged":         {nil, "1 2", nil},
		"grown":             {[]int8{3}, "1 2 4", nil},
		"shrunk, and grown": {[]int8{1, 2}, "1 5", nil},
		"exchanged":         {nil, "1 4", []Rule{RuleIDKept}},
		"lost in a rewrite": {[]int8{2}, "4 5", []Rule{RuleIDKept}},
		"held twice":        {[]int8{3}, "1 2 3", []Rule{RuleIDTwice}},
		"missing":           {[]int8{3}, "1 2", []Rule{RuleIDTwice}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.h.Initial.Numbered = true
			read := func(ids string) {
				s.readConsumers().IDs = []HeldIDs{{0, FixedHost, strings.Fields(ids)}, {1, FixedHost, []string{"3"}}}
			}
			s.write(Claim, claimOf(0, FixedHost, 2))
			s.write(Claim, claimOf(1, FixedHost, 1))
			read("1 2")
			for _, amount := range c.amounts {
				s.write(Claim, claimOf(0, FixedHost, amount))
			}
			read(c.read)
			wantRules(t, s.h, c.want...)
		})
	}
}
