package auditcmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// A name that appears in one record is used in all of them.
func TestRecordsHaveNames(t *testing.T) {
	records := []wire.AuditRecord{
		{Kind: "change", Changes: []wire.Change{{Kind: "consumer", Consumer: "c1", Field: "name", After: "train-7"}, {Kind: "aggregate_name", Field: "a1", After: "farm"}}},
		{Kind: "change", Changes: []wire.Change{
			{Kind: "allocation", Name: "host", Consumer: "c1", Class: "VCPU", After: "2"}, {Kind: "aggregate", Name: "host", After: "a1"},
		}},
	}
	var out strings.Builder
	if err := printRecords(&session.Session{}, &out, []string{"WHAT"}, func(*wire.AuditRecord) []string { return []string{"claimed"} }, records); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"+ host VCPU 2 for train-7\n", "+ host aggregate farm\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}

// When a large change is truncated, the subject's own lines are kept.
func TestSubjectChangesFirst(t *testing.T) {
	var changes []wire.Change
	for i := range 2 * maxChangesShown {
		changes = append(changes, wire.Change{Kind: "allocation", Provider: fmt.Sprintf("p%d", i), Name: fmt.Sprintf("host-%d", i)})
	}
	last := changes[len(changes)-1]
	for _, resolved := range []*wire.HistoryOf{nil, {Kind: "provider", UUID: last.Provider, Name: "renamed"}} {
		of := last.Name
		if resolved != nil {
			of = "renamed"
		}
		if have := subjectChangesFirst(of, resolved, changes); len(have) != len(changes) || have[0] != last || have[1] != changes[0] {
			t.Errorf("subject %s: got %v, want all %d changes, starting with %v and %v", of, have, len(changes), last, changes[0])
		}
	}
}

// If older records were not read, nothing shows that a name has never existed.
func TestUnknownSubjectIsNotDeniedBeforeTheLastPage(t *testing.T) {
	for next, denies := range map[string]bool{"": true, "more": false} {
		h := &wire.History{KnownSince: time.Unix(1, 0), Next: next, Records: []wire.AuditRecord{{Kind: "change"}}}
		if got := absenceText("host-1", h, time.Time{}); strings.Contains(got, "has existed since") != denies {
			t.Errorf("next = %q: got %q, want a denial: %t", next, got, denies)
		}
	}
}

func TestUserIsNotToldThatNobodyHadAnID(t *testing.T) {
	got := coverageNote("10.1.0.5", &wire.History{Node: "n1", KnownSince: time.Unix(1, 0), OnlyOwn: true}, time.Time{})
	if want := "You see only your own claims"; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want it to begin with %q", got, want)
	}
}
