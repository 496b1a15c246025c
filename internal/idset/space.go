package idset

import (
	"errors"
	"fmt"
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
