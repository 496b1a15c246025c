package replacement

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// parse builds a Cluster from members with one-letter IDs. Parentheses mark a non-voter, "!" a lost
// member, "?" one that a new leader has not heard yet,
// "+" Surplus, "-" Demoted and ">x" Replaced by x. "~" marks a server that was removed.
func parse(members string) Cluster {
	c := Cluster{Records: Records{}, Now: 100}
	for i, m := range strings.Fields(members) {
		s := raft.Server{ID: raft.ServerID(strings.TrimLeft(m, "(~")[:1])}
		if m[0] == '(' {
			s.Suffrage = raft.Nonvoter
		}
		if m[0] != '~' {
			c.Servers = append(c.Servers, s)
		}
		if strings.Contains(m, "!") {
			c.Lost = append(c.Lost, s.ID)
		} else if !strings.Contains(m, "?") {
			c.Present = append(c.Present, s.ID)
		}
		switch _, successor, replaced := strings.Cut(m, ">"); {
		case replaced:
			c.Records[string(s.ID)] = Record{State: Replaced, Successor: successor[:1]}
		case strings.Contains(m, "+"):
			c.Records[string(s.ID)] = Record{State: Surplus, Joined: tree.Time(i)}
		case strings.Contains(m, "-"):
			c.Records[string(s.ID)] = Record{State: Demoted}
		}
	}
	return c
}

func format(s Step) string {
	var parts []string
	for _, u := range s.Updates {
		parts = append(parts, string(u.Server)+[...]string{"", "+", "-", ">"}[u.Record.State]+u.Record.Successor)
	}
	if s.Demote != "" {
		parts = append(parts, "demote "+string(s.Demote))
	}
	if s.Restore != "" {
		parts = append(parts, "restore "+string(s.Restore))
	}
	return strings.Join(parts, " ")
}

func TestSteps(t *testing.T) {
	promote := func(c Cluster) Step { return c.BeforePromotion("n") }
	remove := func(c Cluster) Step { return c.BeforeRemoval("c") }
	nextDay := func(c Cluster) Step {
		c.Now += pendingFor
		return c.Tidy()
	}
	for _, c := range []struct {
		name          string
		plan          func(Cluster) Step
		members, want string
	}{
		{"a newcomer replaces a lost voter", promote, "a b c! (n)", "c>n demote c"},
		{"a newcomer replaces a demoted member", promote, "a b c (d)!- (n)", "d>n"},
		{"a newcomer does not replace a configured non-voter", promote, "a b c (d)! (n)", "n+"},
		{"a third voter is not surplus", promote, "a b (n)", ""},
		{"a fifth voter completes four", promote, "a b c d (n)", ""},
		{"a second newcomer enlarges the cluster", promote, "a b c d+ (n)", ""},
		{"one of four that is replaced keeps its vote", promote, "a b c d! (n)", "d>n"},
		{"a replaced voter makes way for a returning member", promote, "a b c!>a (n)>b", "demote c"},
		{"an odd cluster has no vacancy", promote, "a b c ~d- (n)", "n+"},
		{"a returning member replaces nobody", promote, "a b c! (n)-", ""},
		{"a newcomer fills a vacancy first", promote, "a b ~c- d (e)!- (n)", "c>n"},
		{"a newcomer replaces only one", promote, "a b c d! ~e>n (n)", ""},

		{"a failure alone replaces nobody", Cluster.Replace, "a b c d!", ""},
		{"one of four with a successor", Cluster.Replace, "a! b c d+", "a>d d"},
		{"five have no successors, whatever a released leader recorded", Cluster.Replace, "a! b! c d+ e+", ""},
		{"a lost newcomer is no successor", Cluster.Replace, "a b c d+!", ""},

		{"a failure alone demotes nobody", Cluster.Balance, "a b c d!", ""},
		{"a replaced one of four", Cluster.Balance, "a!>d b c d", "demote a"},
		{"a replaced one of five keeps its vote", Cluster.Balance, "a!>d b c d e+", ""},
		{"two replaced voters", Cluster.Balance, "a!>d b!>e c d e", "demote a"},
		{"a new leader waits", Cluster.Balance, "(a)!>d b?>e c d e", ""},
		{"an even number gives a vote back", Cluster.Balance, "(a)!>d b c d e+", "restore a"},
		{"first to a member without a successor", Cluster.Balance, "(a)!>d (b)!- c d", "restore b"},
		{"but not to a configured non-voter", Cluster.Balance, "(a)! b c", ""},

		{"a replaced voter has not returned until it responds", Cluster.Tidy, "a?>d b c d e+", ""},
		{"growth ends a pending replacement", Cluster.Tidy, "a b c d+ e", "d"},
		{"a rebuild does not", Cluster.Tidy, "a b ~c>n d+ (n)", ""},
		{"records that apply stay", Cluster.Tidy, "a b c+ (d)!- (e)!>a ~f>h ~g- (n)", ""},
		{"a return frees the successor", Cluster.Tidy, "a b c>d d", "d+ c"},
		{"a removed member's record goes", Cluster.Tidy, "a b ~c>d d", "c"},
		{"pending halves expire", nextDay, "a b c+ (e)!>a ~f>n ~g-", "c f g"},

		{"a non-voter is no successor", func(c Cluster) Step { return c.ForNonVoter("n") }, "a b (c)!>n (n)", "c-"},
		{"a removal from five leaves a vacancy", remove, "a b c d e", "c-"},
		{"a second removal does not", remove, "a b c d ~e-", "e"},
		{"a removal completes a replacement", remove, "a b c d+", "d"},
		{"the removal of a successor keeps its predecessor", remove, "a b c (d)!>c", "d-"},
		{"the removal of a replaced successor does not", remove, "a b (c)!>e (d)!>c e", ""},
	} {
		if got := format(c.plan(parse(c.members))); got != c.want {
			t.Errorf("%s: %s: got %q, want %q", c.name, c.members, got, c.want)
		}
	}
}

// A member that keeps leaving and returning does not prolong its successor's day.
func TestSuccessorKeepsItsAge(t *testing.T) {
	c := parse("a b c>d d")
	c.Records["c"] = Record{State: Replaced, Successor: "d", Joined: 7, Since: 50}
	if got := c.Tidy().Updates[0]; got != (Update{"d", Record{State: Surplus, Joined: 7}}) {
		t.Errorf("got %+v, want d as Surplus since 7", got)
	}
}

func TestIsRemovable(t *testing.T) {
	for members, want := range map[string]bool{
		"a b (c)!>d d": true, "a b c!>d d e": true, "a b (c)!>d (d)!>e e": true, "a b (c)!>d (d)!": false, "a b (c)!- d": false, "a b (c)! d": false,
	} {
		if got := parse(members).IsRemovable("c"); got != want {
			t.Errorf("%s: got %t, want %t", members, got, want)
		}
	}
}

// Every record can follow every other, and leaves other servers' records alone.
func TestChanges(t *testing.T) {
	const now = 9
	records := []Record{
		{}, {State: Surplus, Joined: 7, Since: now}, {State: Demoted, Since: now}, {State: Replaced, Successor: "x@1", Joined: 5, Since: now},
		{State: Replaced, Successor: "x@1", Absent: time.Hour, Joined: 5, Since: now}, {State: Replaced, Successor: "y@1", Absent: time.Minute, Joined: now, Since: now},
	}
	for _, from := range records {
		for _, to := range records {
			m := fsm.New(nil)
			store(t, m, "n@12", records[2], now)
			store(t, m, "n@1", from, now)
			store(t, m, "n@1", to, now)
			if got := Decode(m.View().JoinTokens()); got["n@1"] != to || got["n@12"] != records[2] {
				t.Errorf("from %+v to %+v: got %+v", from, to, got)
			}
		}
	}
}

func store(t *testing.T, m *fsm.Machine, server string, r Record, now tree.Time) {
	t.Helper()
	for _, change := range Changes(m.View().JoinTokens(), server, r, now) {
		if change.Token.By != "" {
			t.Errorf("got a token by %q, want none: the audit log shows that as a user", change.Token.By)
		}
		if _, err := m.Apply(m.View().Index+1, fsm.EncodeJoinToken(now, change)); err != nil {
			t.Fatal(err)
		}
	}
}

// A newcomer that joins while the cluster time is ahead counts as a successor for only a day.
func TestJoinedFollowsCorrection(t *testing.T) {
	const right, wrong = pendingFor, 30 * pendingFor
	m := fsm.New(nil)
	store(t, m, "n@1", Record{State: Surplus, Joined: wrong}, wrong)
	if _, err := m.Apply(m.View().Index+1, fsm.EncodeSetTime(right, tree.Shift{By: right - wrong, Since: wrong})); err != nil {
		t.Fatal(err)
	}
	if got := Decode(m.View().JoinTokens())["n@1"].Joined; got != right {
		t.Errorf("got %d, want %d", got, right)
	}
}

// The record of a released version means Replaced, without a known successor.
func TestReleasedRecord(t *testing.T) {
	got := Decode([]fsm.JoinToken{{ID: "0123456789abcdef"}, {ID: "demoted-n3@1", Made: 7}})
	if want := (Record{State: Replaced, Since: 7}); len(got) != 1 || got["n3@1"] != want {
		t.Errorf("got %+v, want n3@1: %+v", got, want)
	}
}
