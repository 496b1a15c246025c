package audit

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// maxOwnerPages limits the work of OwnerChanges to that of so many pages of a search.
const maxOwnerPages = 4

// ErrTooFarBack means that OwnerChanges has used up its budget.
var ErrTooFarBack = errors.New("too much of the audit log is newer than these records")

// ChangesOwner reports whether v records a consumer's project or user.
func (v *Value) ChangesOwner() bool {
	return v.Kind == string(tree.ChangedConsumer) && (v.Field == "project" || v.Field == "user")
}

// OwnerChanges returns the changes to the owners of consumers, from the newest back to the record oldest. Each record
// has only those values. The errors are ErrTooFarBack and those of Search.
func OwnerChanges(ctx context.Context, dir string, consumers map[string]bool, oldest *Record) ([]Record, error) {
	var all []Record
	isWanted := func(v *Value) bool { return consumers[v.Consumer] && v.ChangesOwner() }
	w := filter{downTo: cursorOf(oldest), limit: 1, wantsMore: isWanted}
	w.terms = slices.AppendSeq([]string{moreChanges}, maps.Keys(consumers))
	w.accepts = func(line []byte) bool {
		return containsAny(line, moreChanges) || (containsAny(line, `"field":"user"`, `"field":"project"`) && hasConsumer(line, consumers))
	}
	w.match = func(r *Record) bool {
		var values []Value
		for i := range r.Changes {
			if isWanted(&r.Changes[i]) {
				values = append(values, r.Changes[i])
			}
		}
		if len(values) > 0 && r.Outcome == Applied && !r.Replayed {
			reduced := *r
			reduced.Changes, reduced.Targets = values, nil
			all = append(all, reduced)
		}
		return false // only the budget ends a page
	}
	for range maxOwnerPages {
		page, err := runSearch(ctx, dir, w)
		w.after = page.Next
		if err != nil || w.after == "" {
			return all, err
		}
	}
	return nil, ErrTooFarBack
}

func containsAny(line []byte, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(line, []byte(text)) })
}

// hasConsumer reports whether a line has a value of one of the consumers.
func hasConsumer(line []byte, consumers map[string]bool) bool {
	for part := range bytes.SplitSeq(line, []byte(`"consumer":"`)) {
		if uuid, _, _ := bytes.Cut(part, []byte(`"`)); consumers[string(uuid)] {
			return true
		}
	}
	return false
}
