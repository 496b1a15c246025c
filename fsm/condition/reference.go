package condition

import "strings"

// AnchorWord returns the Anchor for a group with the given name and conditions.
func AnchorWord(name string, words Set) Word {
	values := []string{name}
	for _, w := range words {
		values = append(values, string(w))
	}
	return Anchor.Word(values...)
}

// AnchoredGroup returns the name and the conditions of an Anchor's group.
func (w Word) AnchoredGroup() (name string, words Set) {
	values := w.Values()
	if values == nil {
		return "", nil
	}
	return values[0], setOf(values[1:])
}

// NamesAggregates reports whether the key's values are aggregates.
func (k Key) NamesAggregates() bool { return k == MemberOf || k == NotMemberOf }

// NamesProviders reports whether the key's values are providers.
func (k Key) NamesProviders() bool { return k == InTree || k == Below || k == Avoid }

// MapReferences returns the set in which each provider and aggregate, also within an Anchor, is replaced by the result of f.
func (s Set) MapReferences(f func(key Key, value string) string) Set {
	words := make([]Word, len(s))
	for i, w := range s {
		switch key := w.Key(); {
		case key == Anchor:
			name, group := w.AnchoredGroup()
			w = AnchorWord(name, group.MapReferences(f))
		case key.NamesAggregates() || key.NamesProviders():
			values := w.Values()
			for j, v := range values {
				values[j] = f(key, v)
			}
			w = key.Word(values...)
		}
		words[i] = w
	}
	return Set(nil).With(words...)
}

// Readable returns the set as text for people, which Parse can't read. Nothing is escaped, and Spread has only its level.
func (s Set) Readable() string {
	texts := make([]string, len(s))
	for i, w := range s {
		switch w.Key() {
		case Anchor:
			name, group := w.AnchoredGroup()
			texts[i] = string(Anchor) + "=" + name + "(" + group.Readable() + ")"
		case Spread:
			texts[i] = string(Spread) + "=" + w.Value()
		default:
			texts[i] = unescape(string(w))
		}
	}
	return strings.Join(texts, " ")
}
