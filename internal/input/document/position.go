package document

import (
	"fmt"
	"strings"
)

// Place returns "file:line" for a path such as ops[0].claim.consumers, or for the
// longest prefix of it that exists. Callers use it to point a server's error at the
// place in the file.
func (v Value) Place(path string) string {
	if v.doc == nil {
		return ""
	}
	at, ok := v, true
	for ok && path != "" {
		at, path, ok = at.step(strings.TrimPrefix(path, "."))
	}
	return fmt.Sprintf("%s:%d", v.doc.name, at.line)
}

// step resolves the first element of path, and returns its value and the rest of
// the path.
func (v Value) step(path string) (next Value, rest string, ok bool) {
	if list, isList := v.List(); isList {
		var i int
		if _, err := fmt.Sscanf(path, "[%d]", &i); err != nil || i < 0 || i >= len(list) {
			return v, path, false
		}
		return list[i], path[strings.IndexByte(path, ']')+1:], true
	}
	keys, err := v.Keys()
	if err != nil {
		return v, path, false
	}
	next, rest, longest := v, path, 0
	for key, value := range keys { // longest match: a key may contain dots or be a prefix of another
		after, hasPrefix := strings.CutPrefix(path, key)
		if hasPrefix && len(key) > longest && (after == "" || after[0] == '.' || after[0] == '[') {
			next = value
			rest = after
			longest = len(key)
		}
	}
	return next, rest, longest > 0
}

// Position returns an empty Value with v's file, line and path. Unlike v, it does not keep the
// parsed content in memory.
func (v Value) Position() Value {
	v.node = nil
	return v
}
