package tree

import (
	"slices"
	"testing"
)

func TestNames(t *testing.T) {
	s := mustApply(t, sample(t),
		SetName{OfAggregate, testUUID(201), "rack"}, SetName{OfAggregate, testUUID(150), "later"}, SetName{OfConsumer, testUUID(guest), "rack"})
	equal(t, "aggregates", slices.Collect(s.Aggregates(UUID{})), []Aggregate{{testUUID(150), "later", 0}, s.Aggregate(testUUID(201))})
	equal(t, "behind the first", slices.Collect(s.Aggregates(testUUID(150))), []Aggregate{s.Aggregate(testUUID(201))})
	if a := s.Aggregate(testUUID(201)); a.Name != "rack" || a.Providers == 0 {
		t.Errorf("Aggregate() = %+v, want the name rack and some providers", a)
	}
	for _, c := range []struct {
		op   SetName
		code Code
	}{
		{SetName{OfAggregate, testUUID(202), "rack"}, CodeDuplicateName},
		{SetName{OfAggregate, UUID{}, "x"}, CodeInvalid},
		{SetName{OfAggregate, testUUID(202), testUUID(7).String()}, CodeInvalid},
		{SetName{OfConsumer, testUUID(absent), "x"}, CodeConsumerNotFound},
	} {
		if e := mustReject(t, s, c.op); e.Code != c.code {
			t.Errorf("%+v: %v, want %v", c.op, e, c.code)
		}
	}
	// Deleting the consumer frees its name.
	s = mustApply(t, s, Release{[]UUID{testUUID(guest)}}, SetName{OfConsumer, testUUID(tunnel), "rack"})
	if u, ok := s.Named(OfConsumer, "rack"); !ok || u != testUUID(tunnel) {
		t.Errorf("Named(rack) = %v, %t; want %v", u, ok, testUUID(tunnel))
	}
}
