package schema

import (
	"strings"

	"github.com/treenode/treenode/fsm/tree"
)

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
