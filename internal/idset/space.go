package idset

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// DefaultSpace is the space of addresses whose inventory names none.
const DefaultSpace = "default"

const (
	maxSpaceLen  = 64
	spaceLetters = "abcdefghijklmnopqrstuvwxyz0123456789._-"
)

// CheckSpace returns an error unless an inventory with the ranges r can name the space. An empty space is valid.
func CheckSpace(space string, r Ranges) error {
	switch {
	case space == "":
		return nil
	case r == "":
		return errors.New("an inventory without ids can't have a space")
	case len(space) > maxSpaceLen || strings.Trim(space, spaceLetters) != "":
		return fmt.Errorf("a space has at most %d characters: a-z, 0-9, '.', '_' and '-'", maxSpaceLen)
	}
	return nil
}

// Space returns the space in which r is unique if its inventory names the given one, or "" for numbers that name none.
func (r Ranges) Space(named string) string {
	if named == "" && r != "" && r.AreAddresses() {
		return DefaultSpace
	}
	return named
}

// Pool is a numbered inventory. Space is the one that it names, and Provider identifies its provider.
type Pool struct {
	Provider, Class, Space string
	Ranges                 Ranges
}

// Overlap is an id that two pools of one class and space list.
type Overlap struct {
	A, B *Pool
	ID   ID
}

// Overlaps returns overlaps between pools, sorted by class, space and id. It omits some pairs, but any two pools that
// overlap are connected by those that it returns.
func Overlaps(pools []Pool) (all []Overlap) {
	type listed struct {
		*Pool
		space       string
		first, last ID
	}
	var ranges []listed
	for i := range pools {
		p := &pools[i]
		for n, space := 0, p.Ranges.Space(p.Space); space != "" && n < p.Ranges.Len(); n++ {
			first, last := p.Ranges.At(n)
			ranges = append(ranges, listed{p, space, first, last})
		}
	}
	slices.SortStableFunc(ranges, func(a, b listed) int {
		return cmp.Or(cmp.Compare(a.Class, b.Class), cmp.Compare(a.space, b.space), a.first.Compare(b.first))
	})
	var furthest listed // of the earlier ranges in this class and space
	for _, r := range ranges {
		overlaps := furthest.space == r.space && furthest.Class == r.Class && furthest.last.Compare(r.first) >= 0
		if overlaps {
			all = append(all, Overlap{furthest.Pool, r.Pool, r.first})
		}
		if !overlaps || r.last.Compare(furthest.last) > 0 {
			furthest = r
		}
	}
	return all
}
