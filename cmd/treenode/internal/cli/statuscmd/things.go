package statuscmd

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// thingColumns are the counts of a class of things. An optional column is left out if it has only zeros.
var thingColumns = []struct {
	title    string
	optional bool
	of       func(*wire.ThingCount) int64
}{
	{"TOTAL", false, func(t *wire.ThingCount) int64 { return t.Total }},
	{"FREE", false, func(t *wire.ThingCount) int64 { return t.Free }},
	{"RESERVED", true, func(t *wire.ThingCount) int64 { return t.Reserved }},
	{"IN USE", false, func(t *wire.ThingCount) int64 { return t.InUse }},
	{"DIRTY", false, func(t *wire.ThingCount) int64 { return t.Dirty }},
	{"BEING CLEANED", false, func(t *wire.ThingCount) int64 { return t.Cleaning }},
	{"FAILED", false, func(t *wire.ThingCount) int64 { return t.Failed }},
	{"RESTING", false, func(t *wire.ThingCount) int64 { return t.Resting }},
	{"OUT OF SERVICE", true, func(t *wire.ThingCount) int64 { return t.OutOfService }},
}

// things gives each class of things a row with its counts.
func (s screen) things() string {
	if len(s.Things) == 0 {
		return ""
	}
	rows := [][]string{{"CLASS"}}
	for i := range s.Things {
		rows = append(rows, []string{strings.TrimPrefix(s.Things[i].ResourceClass, "CUSTOM_")})
	}
	for _, column := range thingColumns {
		if column.optional && !slices.ContainsFunc(s.Things, func(t wire.ThingCount) bool { return column.of(&t) > 0 }) {
			continue
		}
		rows[0] = append(rows[0], column.title)
		for i := range s.Things {
			rows[i+1] = append(rows[i+1], render.Number(column.of(&s.Things[i])))
		}
	}
	if s.OmittedThings > 0 {
		rows = append(rows, []string{"and " + phrase.Count(s.OmittedThings, "other")})
	}
	return s.layOut(rows[0], rows, "TOTAL")
}
