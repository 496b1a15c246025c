package audit

import (
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Query selects lines. An empty field matches everything.
type Query struct {
	// Target is a name or UUID, optionally as kind:name. It matches the objects
	// that a command named or changed, and the project of a consumer that was
	// created or removed.
	Target string
	// User is the ID of the user who made the request.
	User  string
	Since time.Time
	// Limit is the maximum number of records in a page.
	Limit int
	// After is the Next of the previous page.
	After string
}

// Page is a page of results, newest first.
type Page struct {
	Records []Record
	// Next is the cursor for the next page, or empty if there is nothing older. A
	// page may have a Next but few or no records, if the search used up its budget.
	Next string
}

// Wants reports whether a record matches the query. Lines that only maintain the
// chain never match.
func (q *Query) Wants(r *Record) bool {
	switch r.Kind {
	case Change, JoinToken, Request:
		if q.User != "" && r.User != q.User {
			return false
		}
	case Members, Gap, Rewound:
		if q.User != "" {
			return false
		}
	case Begin, Through, Torn, more:
		return false
	}
	if !q.Since.IsZero() && r.Time.Before(q.Since) {
		return false
	}
	return q.Target == "" || r.mentions(q.Target)
}

// mentions reports whether the command named or changed the wanted object, given as
// a name or kind:name.
func (r *Record) mentions(wanted string) bool {
	for _, t := range r.Targets {
		if _, name, _ := strings.Cut(t, ":"); t == wanted || name == wanted {
			return true
		}
	}
	return slices.ContainsFunc(r.Changes, func(v Value) bool { return v.mentions(wanted) })
}

// mentions reports whether v concerns the wanted object, by its UUID or by its old
// or new name.
func (v *Value) mentions(wanted string) bool {
	if v.uuidForName(wanted) != "" || matchesName(wanted, "provider", v.Provider) || matchesName(wanted, "consumer", v.Consumer) {
		return true
	}
	changesProject := v.Kind == string(tree.ChangedConsumer) && v.Field == "project"
	return changesProject && (matchesName(wanted, "project", v.Before) || matchesName(wanted, "project", v.After))
}

// uuidForName returns the UUID of the object that has or had the wanted name
// according to v, or "".
func (v *Value) uuidForName(wanted string) string {
	switch {
	case matchesName(wanted, "provider", v.Name), v.Kind == string(tree.ChangedProvider) && v.Field == "name" && matchesName(wanted, "provider", v.Before):
		return v.Provider
	case v.Kind == string(tree.ChangedConsumer) && v.Field == "name" && (matchesName(wanted, "consumer", v.Before) || matchesName(wanted, "consumer", v.After)):
		return v.Consumer
	}
	return ""
}

// matchesName reports whether wanted is name or kind:name.
func matchesName(wanted, kind, name string) bool {
	return name != "" && strings.HasSuffix(wanted, name) && (len(wanted) == len(name) || wanted == kind+":"+name)
}

// terms returns strings of which every matching line contains one as a value, or
// nil if any line may match.
func (q *Query) terms() []string {
	switch {
	case q.Target != "":
		return []string{q.Target}
	case q.User != "":
		return []string{q.User}
	}
	return nil
}
