package migrate

import (
	"slices"
	"strings"
	"unicode"
)

// GroupSimilar groups names that differ only in case or white space. The old service's
// database may have treated such names as equal, but here they are distinct.
func GroupSimilar(names []string) [][]string {
	groups := map[string][]string{}
	for _, name := range names {
		key := strings.Map(func(r rune) rune {
			if unicode.IsSpace(r) {
				return -1
			}
			return unicode.ToLower(unicode.ToUpper(r))
		}, name)
		groups[key] = append(groups[key], name)
	}
	var alike [][]string
	for _, group := range groups {
		slices.Sort(group)
		if group = slices.Compact(group); len(group) > 1 {
			alike = append(alike, group)
		}
	}
	slices.SortFunc(alike, slices.Compare)
	return alike
}

// SimilarNames applies GroupSimilar to the provider names.
func (c *Contents) SimilarNames() [][]string {
	names := make([]string, len(c.Providers))
	for i, p := range c.Providers {
		names[i] = p.Name
	}
	return GroupSimilar(names)
}
