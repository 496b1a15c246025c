package tree

import (
	"slices"
	"testing"
)

// A Narrowing yields every provider that a full scan finds, in order of creation, and no more providers
// than its smallest set.
func TestNarrowingLosesNoProvider(t *testing.T) {
	const seed = 11
	t.Logf("seed %d", seed)
	c, s := newGenerator(seed), New()
	found, narrower := 0, 0
	for i := range 1500 {
		next, _, err := s.Apply(now+Time(i), c.txn(s), nil)
		if err != nil {
			continue
		}
		s = next
		c.setState(s)
		n := s.Narrow()
		var conditions []func(Provider) bool
		for range 1 + c.IntN(3) {
			conditions = append(conditions, c.narrow(n))
		}
		after := uint32(c.IntN(30) * c.IntN(2)) //nolint:gosec // a small number
		var walked, want []uint32
		for p := range n.Providers(after) {
			walked = append(walked, p.Number())
		}
		if !slices.IsSorted(walked) || len(slices.Compact(slices.Clone(walked))) != len(walked) {
			t.Errorf("out of order or twice: %d", walked)
		}
		for _, holds := range conditions {
			size := 0
			for p := range s.Providers(after) {
				if holds(p) {
					size++
				}
			}
			if after == 0 && len(walked) > size && !c.union {
				t.Errorf("%d are walked where a set has %d", len(walked), size)
			}
		}
		for p := range s.Providers(after) {
			if !slices.ContainsFunc(conditions, func(holds func(Provider) bool) bool { return !holds(p) }) {
				want = append(want, p.Number())
				if !slices.Contains(walked, p.Number()) {
					t.Errorf("provider %d is lost", p.Number())
				}
			}
		}
		if t.Failed() {
			t.Fatalf("state %d", i)
		}
		found += len(want)
		if len(walked) < s.NumProviders() {
			narrower++
		}
		c.union = false
	}
	if found < 100 || narrower < 100 {
		t.Errorf("little is shown: %d providers found, %d walks shorter than all", found, narrower)
	}
}

// narrow adds a random constraint to n and returns the equivalent predicate.
func (c *generator) narrow(n *Narrowing) func(Provider) bool {
	a, b, first, second := c.aggregate(), c.aggregate(), c.trait(), c.trait()
	switch c.IntN(6) {
	case 0:
		n.Among(c.s.IndexOfAggregate(a), c.s.IndexOfAggregate(b))
		c.union = true // a provider in both sets is counted twice
		return func(p Provider) bool { return p.InAggregate(a) || p.InAggregate(b) }
	case 1:
		n.WithAny([]string{first, second})
		c.union = true
		return func(p Provider) bool { return p.HasTrait(first) || p.HasTrait(second) }
	case 2:
		n.With([]string{first}, nil)
		return func(p Provider) bool { return p.HasTrait(first) }
	case 3:
		class := c.class()
		n.With(nil, []string{class})
		return func(p Provider) bool {
			_, has := p.Inventory(class)
			return has || slices.ContainsFunc(p.Devices(), func(d Device) bool { return d.Class == class })
		}
	case 4:
		n.Among(c.s.IndexOfRoots())
		return Provider.IsRoot
	}
	if len(c.providers) == 0 {
		return func(Provider) bool { return true }
	}
	member := pick(c, c.providers...)
	n.InTreeOf(member)
	return func(p Provider) bool { return p.Root() == member.Root() }
}
