package audit

import (
	"unicode/utf8"

	"github.com/treenode/treenode/fsm/tree"
)

// Value is a value that a command changed; see tree.Change, whose order the values of
// a line have.
type Value struct {
	Kind string `json:"kind"`
	// Provider is a UUID, Name that provider's name.
	Provider string `json:"provider,omitempty"`
	Name     string `json:"name,omitempty"`
	Consumer string `json:"consumer,omitempty"`
	Class    string `json:"class,omitempty"`
	Field    string `json:"field,omitempty"`
	Before   string `json:"before,omitempty"`
	After    string `json:"after,omitempty"`
}

// changeBytesMax bounds what the changes take of a line. With all else at its bound the
// line is within lineMax.
const changeBytesMax = 32 << 10

// valueOverhead is about what a value takes beside its texts: the names of its fields.
const valueOverhead = 100

// changes adds what a command changed. Where that is more than a line has room for, the
// names of providers come first, of those that came and went above all, and MoreChanges
// says how many others there are.
//
// Members that know these rules write the same: all of them do once the log has a note
// of it, and until then nobody writes any.
func (r *Record) changes(t *tree.Touched) {
	if t == nil || t.Rules() < tree.RulesSecond {
		return
	}
	if r.take(t, changeBytesMax, func(tree.Change) bool { return true }) == 0 {
		return
	}
	r.Changes = nil
	named := func(c tree.Change) bool { return c.Kind == tree.ChangedProvider && c.Field == "name" }
	left := r.take(t, changeBytesMax, named)
	room := changeBytesMax
	for i := range r.Changes {
		room -= r.Changes[i].size()
	}
	r.MoreChanges = left + r.take(t, room, func(c tree.Change) bool { return !named(c) })
}

// take adds the wanted changes as long as there is room, and returns how many others are
// wanted.
func (r *Record) take(t *tree.Touched, room int, wanted func(tree.Change) bool) (left int) {
	for c := range t.Changes() {
		if !wanted(c) {
			continue
		}
		if left == 0 {
			v := valueOf(c)
			if room -= v.size(); room >= 0 {
				r.Changes = append(r.Changes, v)
				continue
			}
		}
		left++
	}
	return left
}

func valueOf(c tree.Change) Value {
	return Value{
		Kind: string(c.Kind), Provider: textOf(c.Provider), Name: c.Name, Consumer: textOf(c.Consumer),
		Class: c.Class, Field: c.Field, Before: c.Before, After: c.After,
	}
}

func textOf(u tree.UUID) string {
	if u.IsZero() {
		return ""
	}
	return u.String()
}

// size is how many bytes it takes in a line, or a little more.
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
