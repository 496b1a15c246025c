package audit

import (
	"iter"
	"unicode/utf8"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/secret"
)

// Value is a value that a command changed. See tree.Change, which also defines the
// order of the values in a line.
type Value struct {
	Kind string `json:"kind"`
	// Provider is a UUID, and Name is that provider's name.
	Provider string `json:"provider,omitempty"`
	Name     string `json:"name,omitempty"`
	Consumer string `json:"consumer,omitempty"`
	Class    string `json:"class,omitempty"`
	Field    string `json:"field,omitempty"`
	Before   string `json:"before,omitempty"`
	After    string `json:"after,omitempty"`
}

// maxChangeBytes limits the size of the changes in a line, so that the line stays
// within maxLine even with all other fields at their limits.
const maxChangeBytes = 32 << 10

// valueOverhead is the approximate size of a Value's JSON keys and punctuation.
const valueOverhead = 100

// addChanges records the values that a command changed. If they do not all fit,
// provider names come first, which covers created and removed providers, and
// MoreChanges counts the rest.
//
// All members write the same values: none does until the log has activated
// tree.RulesTombstones, and by then all support it.
func (r *Record) addChanges(t *tree.Touched) {
	if t == nil || t.Rules() < tree.RulesTombstones {
		return
	}
	if r.appendAll(t) {
		return
	}
	r.Changes = nil
	isName := func(c tree.Change) bool { return c.Kind == tree.ChangedProvider && c.Field == "name" }
	omitted := r.appendChanges(t.ChangesFor(func(tree.UUID) bool { return false }), maxChangeBytes, isName)
	budget := maxChangeBytes
	for i := range r.Changes {
		budget -= r.Changes[i].size()
	}
	r.MoreChanges = omitted + r.appendChanges(t.Changes(), budget, func(c tree.Change) bool { return !isName(c) })
}

// appendAll reports whether all changes fit in a record. It stops at the first that does not.
func (r *Record) appendAll(t *tree.Touched) bool {
	budget := maxChangeBytes
	for c := range t.Changes() {
		v := valueOf(c)
		budget -= v.size()
		if budget < 0 {
			return false
		}
		r.Changes = append(r.Changes, v)
	}
	return true
}

// appendChanges appends the wanted changes that fit in budget bytes, and returns
// how many more there are.
func (r *Record) appendChanges(changes iter.Seq[tree.Change], budget int, wanted func(tree.Change) bool) (omitted int) {
	for c := range changes {
		if !wanted(c) {
			continue
		}
		if omitted == 0 {
			v := valueOf(c)
			if budget -= v.size(); budget >= 0 {
				r.Changes = append(r.Changes, v)
				continue
			}
		}
		omitted++
	}
	return omitted
}

// valueOf hides tokens, which somebody may have pasted into any name or text.
func valueOf(c tree.Change) Value {
	return Value{
		Kind: string(c.Kind), Provider: uuidString(c.Provider), Name: secret.RedactIfToken(c.Name), Consumer: uuidString(c.Consumer),
		Class: c.Class, Field: c.Field, Before: secret.RedactIfToken(c.Before), After: secret.RedactIfToken(c.After),
	}
}

func uuidString(u tree.UUID) string {
	if u.IsZero() {
		return ""
	}
	return u.String()
}

// size returns an upper bound on the encoded size of v.
func (v *Value) size() int {
	size := valueOverhead
	for _, text := range [...]string{v.Provider, v.Name, v.Consumer, v.Class, v.Field, v.Before, v.After} {
		for _, c := range text {
			switch {
			case c < ' ' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' || c >= utf8.RuneSelf:
				size += len(`\u0000`)
			default:
				size++
			}
		}
	}
	return size
}
