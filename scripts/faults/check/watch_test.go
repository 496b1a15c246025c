package check

import "testing"

func TestWatched(t *testing.T) {
	ops := []*Op{
		{Kind: Claim, Outcome: OK, Index: 5}, {Kind: Claim, Outcome: OK, Index: 5}, {Kind: Claim, Outcome: OK, Index: 7},
		{Kind: Claim, Outcome: OK, Index: 7, Replayed: true}, {Kind: Claim, Outcome: Rejected, Index: 8}, {Kind: Claim, Outcome: Unknown},
	}
	whole := []Position{{5, 0}, {5, 2}, {6, 0}, {7, 0}} // the change at 6 was never acknowledged
	for _, c := range []struct {
		what  string
		spans []Span
		good  bool
	}{
		{"all of it", []Span{{From: 4, To: 9, Changes: whole}}, true},
		{"two parts of it", []Span{{From: 4, To: 5, Changes: whole[:2]}, {From: 6, To: 7, Changes: whole[3:]}, {From: 4, To: 9, Changes: whole}}, true},
		{"nothing happened", []Span{{From: 7, To: 9}}, true},
		{"one is missing", []Span{{From: 4, To: 9, Changes: whole[1:]}}, false},
		{"one of nobody is missing", []Span{{From: 4, To: 9, Changes: []Position{{5, 0}, {5, 2}, {7, 0}}}, {From: 5, To: 6, Changes: whole[2:3]}}, false},
		{"the last one is missing", []Span{{From: 4, To: 9, Changes: whole[:3]}}, false},
		{"one came twice", []Span{{From: 4, To: 9, Changes: []Position{{5, 0}, {5, 2}, {5, 2}, {6, 0}, {7, 0}}}}, false},
		{"out of order", []Span{{From: 4, To: 9, Changes: []Position{{5, 2}, {5, 0}, {6, 0}, {7, 0}}}}, false},
		{"one from before", []Span{{From: 5, To: 9, Changes: whole}}, false},
	} {
		if found := WatchFindings(ops, c.spans); (len(found) == 0) != c.good {
			t.Errorf("%s: WatchFindings() = %+v; want no findings = %t", c.what, found, c.good)
		}
	}
}
