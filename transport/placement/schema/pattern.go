package schema

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// matcher is a compiled pattern.
type matcher interface{ MatchString(s string) bool }

// run is a pattern of one set of ASCII characters, repeated: what nearly all
// patterns of this API are. It looks at each byte once, where the general
// matcher is most of what checking a claim costs.
type run struct {
	in        [256]bool
	least, to int // to is -1 for no bound
}

// MatchString implements matcher.
func (r *run) MatchString(s string) bool {
	if len(s) < r.least || r.to >= 0 && len(s) > r.to {
		return false
	}
	for i := range len(s) {
		if !r.in[s[i]] {
			return false
		}
	}
	return true
}

var runForm = lazyregexp.New(`^\^\[([A-Za-z0-9_-]+)\](\+|\{[0-9]+(?:,[0-9]+)?\})\$$`)

func compilePattern(text string) (matcher, error) {
	form := runForm.FindStringSubmatch(text)
	if form == nil {
		return regexp.Compile(text)
	}
	r := &run{least: 1, to: -1}
	for set := form[1]; set != ""; {
		from, to := set[0], set[0]
		if len(set) >= 3 && set[1] == '-' {
			to, set = set[2], set[2:]
		}
		for c := int(from); c <= int(to); c++ {
			r.in[c] = true
		}
		set = set[1:]
	}
	if form[2] == "+" {
		return r, nil
	}
	least, to, several := strings.Cut(strings.Trim(form[2], "{}"), ",")
	var err error
	if r.least, err = strconv.Atoi(least); err != nil {
		return nil, err
	}
	r.to = r.least
	if several {
		r.to, err = strconv.Atoi(to)
	}
	return r, err
}
