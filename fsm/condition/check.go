package condition

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// groupKeys are the keys of the words in an Anchor.
var groupKeys = []Key{Trait, NotTrait, MemberOf, NotMemberOf, InTree}

// Check returns an error unless text is the stored form of a Set that is not empty, and has only words of this package.
// Equal sets have equal stored forms. Check does not examine the values that name providers, aggregates or traits.
//
// Its result decides whether a command is rejected, so accepting more or less needs new rules of package tree.
func Check(text string) error {
	switch {
	case len(text) > MaxBytes:
		return fmt.Errorf("the conditions have %d bytes; the limit is %d", len(text), MaxBytes)
	case !utf8.ValidString(text):
		return errors.New("the conditions are not valid UTF-8")
	}
	return setOf(strings.Split(text, " ")).check()
}

func setOf(words []string) Set {
	s := make(Set, len(words))
	for i, w := range words {
		s[i] = Word(w)
	}
	return s
}

func (s Set) check() error {
	for i, w := range s {
		switch key := w.Key(); {
		case !w.isValid():
			return fmt.Errorf("%.100q is not a valid condition", w)
		case i > 0 && s[i-1] >= w:
			return fmt.Errorf("the condition %.100q is repeated or out of order", w)
		case i > 0 && s[i-1].Key() == key && key.isSingle():
			return fmt.Errorf("there is more than one condition %q", key)
		}
	}
	return nil
}

func (w Word) isValid() bool {
	key, values := w.Key(), w.Values()
	if slices.Contains(values, "") || key.Word(values...) != w {
		return false
	}
	switch key {
	case Isolate, OneModel, Splittable, TooMany:
		return len(values) == 0
	case Group, NotTrait, NotMemberOf, InTree, Below, Avoid, InOne, RootTrait, NotRoot, Model:
		return len(values) == 1
	case Trait, MemberOf, SameSubtree:
		return len(values) > 0
	case Spread:
		return len(values) == 2
	case Side:
		return w == Side.Word(SideSource) || w == Side.Word(SideTarget)
	case GPUMemory:
		mib, err := strconv.ParseInt(w.Value(), 10, 64)
		return err == nil && mib > 0 && w == GPUMemory.Word(strconv.FormatInt(mib, 10))
	case Anchor:
		_, words := w.AnchoredGroup()
		return len(values) > 0 && words.Without(groupKeys...) == nil && words.check() == nil
	}
	return false
}
