package render

import (
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// maxNamesPerReason limits the names that a Reason lists.
const maxNamesPerReason = 10

// A Reason is an explanation with the names of the things to which it applies.
type Reason struct {
	Text  string
	Names []string
}

// Reasons groups names by their reason, both in the order of their first appearance.
type Reasons []Reason

// Add notes that a reason applies to a name. It ignores an empty reason, and a repetition. Both texts are made printable.
func (r *Reasons) Add(text, name string) {
	if text == "" {
		return
	}
	text, name = treeview.Printable(text), treeview.Printable(name)
	i := slices.IndexFunc(*r, func(reason Reason) bool { return reason.Text == text })
	if i < 0 {
		*r = append(*r, Reason{text, []string{name}})
	} else if reason := &(*r)[i]; !slices.Contains(reason.Names, name) {
		reason.Names = append(reason.Names, name)
	}
}

// List returns the first names, and the number of the others.
func (r Reason) List() string {
	if len(r.Names) <= maxNamesPerReason {
		return strings.Join(r.Names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(r.Names[:maxNamesPerReason], ", "), len(r.Names)-maxNamesPerReason)
}
