package tree

import (
	"iter"
	"slices"
)

// Narrowing picks the most selective index for a provider query. Each method supplies a superset of the
// matches, and Providers iterates over the smallest one.
type Narrowing struct {
	s    *State
	size int
	// The smallest set so far is either the union of parts or, for a tree, numbers.
	parts   []Index
	numbers []uint32
}

// Narrow returns a Narrowing that starts with all providers.
func (s *State) Narrow() *Narrowing {
	return &Narrowing{s: s, size: s.providers.len(), parts: []Index{{s: s, kind: indexAll}}}
}

// Among declares that every match is in at least one of the indexes. With no indexes, nothing matches.
func (n *Narrowing) Among(parts ...Index) {
	size := 0
	for _, part := range parts {
		size += part.Len()
	}
	if size < n.size {
		n.size = size
		n.parts = parts
		n.numbers = nil
	}
}

// With declares that every match has all the named traits, and an inventory or device of all the named
// classes.
func (n *Narrowing) With(traits, classes []string) {
	for _, name := range traits {
		n.Among(n.s.indexOfTraitNamed(name))
	}
	for _, name := range classes {
		if number, ok := n.s.classes.number(name); ok {
			n.Among(n.s.IndexOfClass(number))
		} else {
			n.Among()
		}
	}
}

// WithAny declares that every match has at least one of the traits.
func (n *Narrowing) WithAny(traits []string) {
	parts := make([]Index, len(traits))
	for i, name := range traits {
		parts[i] = n.s.indexOfTraitNamed(name)
	}
	n.Among(parts...)
}

// indexOfTraitNamed returns the trait's index, which is empty for an unknown trait.
func (s *State) indexOfTraitNamed(name string) Index {
	if number, ok := s.traits.number(name); ok {
		return s.IndexOfTrait(number)
	}
	return Index{}
}

// InTreeOf declares that every match is in p's tree. It walks the tree until it reaches the size of the
// smallest set so far, so call it last.
func (n *Narrowing) InTreeOf(p Provider) {
	numbers := []uint32{p.r.root}
	for i := 0; i < len(numbers) && len(numbers) < n.size; i++ {
		eachSecond(&n.s.children, numbers[i], func(child uint32) bool {
			numbers = append(numbers, child)
			return len(numbers) < n.size
		})
	}
	if len(numbers) < n.size {
		slices.Sort(numbers)
		n.size = len(numbers)
		n.parts = nil
		n.numbers = numbers
	}
}

// Providers iterates over the smallest set in order of creation, starting after the given number.
func (n *Narrowing) Providers(after uint32) iter.Seq[Provider] {
	return func(yield func(Provider) bool) {
		visit := func(number uint32) bool { return yield(Provider{n.s, n.s.record(number)}) }
		if len(n.parts) == 1 {
			n.parts[0].Each(after, visit)
			return
		}
		numbers := n.numbers
		if n.parts != nil {
			for _, part := range n.parts {
				part.Each(after, func(number uint32) bool {
					numbers = append(numbers, number)
					return true
				})
			}
			slices.Sort(numbers)
			numbers = slices.Compact(numbers)
		}
		from, found := slices.BinarySearch(numbers, after)
		if found {
			from++
		}
		for _, number := range numbers[from:] {
			if !visit(number) {
				return
			}
		}
	}
}
