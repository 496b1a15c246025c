package condition

import (
	"slices"
	"strings"
)

// A Key is the kind of a condition. Keys are stored, so they never change.
type Key string

// The keys, with their values.
const (
	Group       Key = "group"          // the name of a group that has asked for the allocation
	Trait       Key = "trait"          // traits, of which one is required
	NotTrait    Key = "not_trait"      // a forbidden trait
	MemberOf    Key = "member_of"      // aggregates, of which one is required
	NotMemberOf Key = "not_member_of"  // a forbidden aggregate
	InTree      Key = "in_tree"        // a provider of the required tree
	Below       Key = "below"          // the top of the required subtree
	Avoid       Key = "avoid"          // the top of a forbidden subtree
	InOne       Key = "in_one"         // "tree", or the trait of the level that contains the whole claim
	RootTrait   Key = "root_trait"     // a trait that the root must have
	NotRoot     Key = "not_root_trait" // a trait that the root must lack
	Isolate     Key = "isolate"        // no value; named groups have different providers
	SameSubtree Key = "same_subtree"   // the names of groups that share a subtree
	Anchor      Key = "anchor"         // a group of SameSubtree without resources: its name, and then its words
	Model       Key = "model"          // the filter for a GPU's model
	GPUMemory   Key = "gpu_memory_mib" // the minimum memory of a GPU
	OneModel    Key = "one_model"      // no value; all GPUs are of one model
	Spread      Key = "spread"         // the trait of a level, and the first consumer of those that are spread over it
	Splittable  Key = "splittable"     // no value; the amount need not keep its shape
	Side        Key = "side"           // SideSource or SideTarget, while the claim migrates
	TooMany     Key = "too_many"       // no value; replaces conditions that exceed MaxBytes
)

// The values of Side.
const (
	SideSource = "source"
	SideTarget = "target"
)

// MaxBytes limits the stored form of a Set.
const MaxBytes = 2048

// isSingle reports whether a Set has at most one word with the key.
func (k Key) isSingle() bool {
	return slices.Contains([]Key{InTree, Below, InOne, Model, GPUMemory, Spread, Side}, k)
}

// A Word is one condition, in its stored form.
type Word string

var (
	escaper   = strings.NewReplacer("%", "%25", " ", "%20", "|", "%7C")
	unescaper = strings.NewReplacer("%25", "%", "%20", " ", "%7C", "|")
)

// unescape spares most values the copy that unescaper makes. Each claim with a condition is checked several times.
func unescape(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	return unescaper.Replace(text)
}

// Word returns the condition with the given values, which may be any text.
func (k Key) Word(values ...string) Word {
	text, separator := string(k), "="
	for _, v := range values {
		text += separator + escaper.Replace(v)
		separator = "|"
	}
	return Word(text)
}

// Key returns the word's key.
func (w Word) Key() Key {
	key, _, _ := strings.Cut(string(w), "=")
	return Key(key)
}

// Values returns the word's values, or nil if it has none.
func (w Word) Values() []string {
	_, rest, found := strings.Cut(string(w), "=")
	if !found {
		return nil
	}
	values := strings.Split(rest, "|")
	for i, v := range values {
		values[i] = unescape(v)
	}
	return values
}

// Value returns the word's first value, or "".
func (w Word) Value() string {
	_, rest, _ := strings.Cut(string(w), "=")
	first, _, _ := strings.Cut(rest, "|")
	return unescape(first)
}

// A Set has sorted, distinct words. It has at most one word each of InTree, Below, InOne, Model, GPUMemory, Spread and
// Side. No method modifies its receiver.
type Set []Word

// Parse returns the set whose stored form is text. It does not check the words.
func Parse(text string) Set {
	var s Set
	for w := range strings.SplitSeq(text, " ") {
		if w != "" {
			s = append(s, Word(w))
		}
	}
	return s
}

// String returns the stored form, which may exceed MaxBytes.
func (s Set) String() string {
	var b strings.Builder
	for i, w := range s {
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(string(w))
	}
	return b.String()
}

// Size returns the length of the stored form.
func (s Set) Size() int {
	size := max(0, len(s)-1)
	for _, w := range s {
		size += len(w)
	}
	return size
}

// With returns the set with the given words too. If a set may have only one word of a key, the last one given counts.
func (s Set) With(words ...Word) Set {
	if len(words) == 0 {
		return s
	}
	all := append(make(Set, 0, len(s)+len(words)), s...)
	for _, w := range words {
		if key := w.Key(); key.isSingle() {
			all = slices.DeleteFunc(all, func(other Word) bool { return other.Key() == key })
		}
		all = append(all, w)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Where returns the words for which keep is true, or nil.
func (s Set) Where(keep func(Word) bool) Set {
	var kept Set
	for _, w := range s {
		if keep(w) {
			kept = append(kept, w)
		}
	}
	return kept
}

// Only returns the words that have one of the keys.
func (s Set) Only(keys ...Key) Set {
	return s.Where(func(w Word) bool { return slices.Contains(keys, w.Key()) })
}

// Without returns the words that have none of the keys.
func (s Set) Without(keys ...Key) Set {
	return s.Where(func(w Word) bool { return !slices.Contains(keys, w.Key()) })
}

// Has reports whether a word has one of the keys.
func (s Set) Has(keys ...Key) bool {
	return slices.ContainsFunc(s, func(w Word) bool { return slices.Contains(keys, w.Key()) })
}

// Contains reports whether the set has the word.
func (s Set) Contains(w Word) bool { return slices.Contains(s, w) }

// Value returns the first value of the first word with the key, or "".
func (s Set) Value(key Key) string {
	for _, w := range s {
		if w.Key() == key {
			return w.Value()
		}
	}
	return ""
}
