package schema

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// matcher is a compiled pattern.
type matcher interface{ MatchString(s string) bool }

// charClassMatcher matches a repeated class of ASCII characters, the form of nearly
// all patterns in this API. It reads each byte once; with package regexp, matching
// was most of the cost of validating a claim.
type charClassMatcher struct {
	allowed        [256]bool
	minLen, maxLen int // maxLen is -1 for no limit
}

// MatchString implements matcher.
func (r *charClassMatcher) MatchString(s string) bool {
	if len(s) < r.minLen || r.maxLen >= 0 && len(s) > r.maxLen {
		return false
	}
	for i := range len(s) {
		if !r.allowed[s[i]] {
			return false
		}
	}
	return true
}

var charClassPattern = lazyregexp.New(`^\^\[([A-Za-z0-9_-]+)\](\+|\{[0-9]+(?:,[0-9]+)?\})\$$`)

func compilePattern(text string) (matcher, error) {
	form := charClassPattern.FindStringSubmatch(text)
	if form == nil {
		return regexp.Compile(text)
	}
	r := &charClassMatcher{minLen: 1, maxLen: -1}
	for set := form[1]; set != ""; {
		from, to := set[0], set[0]
		if len(set) >= 3 && set[1] == '-' {
			to, set = set[2], set[2:]
		}
		for c := int(from); c <= int(to); c++ {
			r.allowed[c] = true
		}
		set = set[1:]
	}
	if form[2] == "+" {
		return r, nil
	}
	minText, to, isRange := strings.Cut(strings.Trim(form[2], "{}"), ",")
	var err error
	if r.minLen, err = strconv.Atoi(minText); err != nil {
		return nil, err
	}
	r.maxLen = r.minLen
	if isRange {
		r.maxLen, err = strconv.Atoi(to)
	}
	return r, err
}

// UUID parses a UUID in any form that clients use: with dashes anywhere or none, in
// either case, in braces, or as a URN.
func UUID(text string) (tree.UUID, bool) {
	if u, ok := tree.ParseUUID(text); ok {
		return u, true
	}
	const maxLen = 100
	if len(text) > maxLen {
		return tree.UUID{}, false
	}
	text = strings.NewReplacer("urn:", "", "uuid:", "").Replace(text)
	return tree.ParseUUID(strings.ReplaceAll(strings.Trim(text, "{}"), "-", ""))
}
