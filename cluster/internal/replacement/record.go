package replacement

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// State is a member's part in a replacement.
type State uint8

// The states of a member.
const (
	// None is the state of a member without a record.
	None State = iota
	// Surplus is a voter that has joined recently, and has not replaced anybody.
	Surplus
	// Demoted has lost its vote to a successor that is gone, or to a released leader, which
	// needed no successor. For a server that was removed, it marks a vacancy.
	Demoted
	// Replaced has a successor, and is removed unless it returns. It votes only if the
	// other voters are an even number.
	Replaced
)

// Record is the state of one server.
type Record struct {
	State State
	// Successor is the Raft ID of the server that took the place of a Replaced one. It
	// is empty in a record that an early version has stored.
	Successor string
	// Absent is for how long leaders have seen a Replaced server stay away, by their
	// monotonic clocks.
	Absent time.Duration
	// Joined is when a Surplus server, or the Successor, was first about to vote.
	Joined tree.Time
	// Since is when the server entered the state. It is ignored when a record is written.
	Since tree.Time
}

// LostVote reports whether the server, if it is a non-voter, lost its vote because it was unreachable.
func (r Record) LostVote() bool { return r.State == Demoted || r.State == Replaced }

// Records holds the records by Raft ID.
type Records map[string]Record

// A token's ID is prefix, a Raft ID and, except for Replaced, separator and a suffix.
// A suffix that is a duration holds Record.Absent.
const (
	prefix        = "demoted-"
	separator     = "#"
	surplusSuffix = "surplus"
	demotedSuffix = "demoted"
)

// tokenTTL is long enough for a record to outlast any shutdown of the cluster. It counts from
// Record.Joined, so a token's expiry stores that time, and follows corrections of the cluster time.
const tokenTTL = tree.Time(10 * 365 * 24 * time.Hour / time.Microsecond)

// IsRecord reports whether the join token with this ID stores part of a record.
func IsRecord(tokenID string) bool { return strings.HasPrefix(tokenID, prefix) }

func parseID(tokenID string) (server, suffix string, ok bool) {
	rest, ok := strings.CutPrefix(tokenID, prefix)
	server, suffix, _ = strings.Cut(rest, separator)
	return server, suffix, ok
}

// Decode returns the records in tokens, which are sorted by ID. If a change of state
// was interrupted, the more advanced state counts.
func Decode(tokens []fsm.JoinToken) Records {
	all := Records{}
	for _, t := range tokens {
		server, suffix, ok := parseID(t.ID)
		if !ok {
			continue
		}
		r := all[server]
		absent, err := time.ParseDuration(suffix)
		joined := min(max(t.Expires-tokenTTL, 0), t.Made)
		switch {
		case suffix == "": // sorts before the server's other tokens
			r = Record{State: Replaced, Successor: t.Node, Joined: joined, Since: t.Made}
		case suffix == demotedSuffix && r.State < Demoted:
			r = Record{State: Demoted, Since: t.Made}
		case suffix == surplusSuffix && r.State < Surplus:
			r = Record{State: Surplus, Joined: joined, Since: t.Made}
		case err == nil && r.State == Replaced && t.Made >= r.Since: // not left from an earlier replacement
			r.Absent = max(r.Absent, absent)
		}
		all[server] = r
	}
	return all
}

// Changes returns the changes that turn a server's record in tokens into r. They must be
// applied in order. The caller sets the hash of new tokens. If r.Joined is 0, now is stored.
func Changes(tokens []fsm.JoinToken, server string, r Record, now tree.Time) []fsm.JoinTokenChange {
	id := prefix + server
	var missing []fsm.JoinToken
	switch r.State {
	case None:
	case Surplus:
		missing = append(missing, fsm.JoinToken{ID: id + separator + surplusSuffix})
	case Demoted:
		missing = append(missing, fsm.JoinToken{ID: id + separator + demotedSuffix})
	case Replaced:
		missing = append(missing, fsm.JoinToken{ID: id, Node: r.Successor})
		if r.Absent > 0 {
			missing = append(missing, fsm.JoinToken{ID: id + separator + r.Absent.String()})
		}
	}
	var changes, obsolete []fsm.JoinTokenChange
	for _, t := range tokens {
		if owner, _, ok := parseID(t.ID); !ok || owner != server {
			continue
		}
		revoke := fsm.JoinTokenChange{Op: fsm.JoinTokenRevoke, Token: fsm.JoinToken{ID: t.ID}}
		switch i := slices.IndexFunc(missing, func(want fsm.JoinToken) bool { return want.ID == t.ID }); {
		case i < 0:
			obsolete = append(obsolete, revoke)
		case missing[i].Node != t.Node: // a token cannot be overwritten
			changes = append(changes, revoke)
		default:
			missing = slices.Delete(missing, i, i+1)
		}
	}
	for _, t := range missing {
		t.Expires = cmp.Or(r.Joined, now) + tokenTTL
		changes = append(changes, fsm.JoinTokenChange{Op: fsm.JoinTokenMake, Token: t})
	}
	return append(changes, obsolete...)
}
