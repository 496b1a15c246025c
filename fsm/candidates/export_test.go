package candidates

import "iter"

// All returns an iterator over the remaining candidates.
func (search *Search) All() iter.Seq[Candidate] {
	return func(yield func(Candidate) bool) {
		for c, ok := search.Next(); ok; c, ok = search.Next() {
			if !yield(c) {
				return
			}
		}
	}
}

// Next returns the next candidate, or false after the last.
func (search *Search) Next() (c Candidate, ok bool) {
	ok = search.NextInto(&c)
	return c, ok
}
