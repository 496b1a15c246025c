package policy

import (
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/auth"
)

// Some callers are limited whatever the rules say.
func TestNoRuleLiftsCallersLimits(t *testing.T) {
	var file strings.Builder
	for _, action := range Actions() {
		file.WriteString(`"` + action + `": "@"` + "\n")
	}
	p, err := New(Open, []byte(file.String()))
	if err != nil {
		t.Fatal(err)
	}
	admin, token := []string{"admin"}, [32]byte{1}
	needsOwner := func(action string) bool { return action == WriteHolds || action == WriteOwnClaims }
	isOrdinary := func(action string) bool { return action != OwnHost && action != WriteOwnJobs }
	for name, c := range map[string]struct {
		id      auth.Identity
		allowed func(action string) bool
	}{
		"stored user":   {auth.Identity{User: "a", Project: "p", Token: token}, func(a string) bool { return a != OwnHost }},
		"other user":    {auth.Identity{User: "a", Project: "p"}, isOrdinary},
		"no user":       {auth.Identity{Project: "p"}, func(a string) bool { return isOrdinary(a) && !needsOwner(a) }},
		"domain":        {auth.Identity{User: "a", Domain: "d", Roles: admin}, func(string) bool { return false }},
		"agent":         {auth.Identity{User: "agent:h", Roles: []string{RoleAgent}, Token: token}, func(a string) bool { return a == OwnHost }},
		"revoked agent": {auth.Identity{User: "agent:h", Roles: []string{RoleAgent}, Token: token, Revoked: time.Unix(1, 0)}, func(string) bool { return false }},
		"revoked token": {auth.Identity{User: "a", Project: "p", Roles: admin, Token: token, Revoked: time.Unix(1, 0)}, func(a string) bool { return a == WriteOwnJobs }},
		"system":        {auth.Identity{User: "a", System: true, Roles: admin}, func(a string) bool { return isOrdinary(a) && !needsOwner(a) && !Placement(a) }},
	} {
		for _, action := range append(Actions(), WriteOwnJobs) {
			if got, want := p.Allows(action, c.id, "p"), c.allowed(action); got != want {
				t.Errorf("%s, %s: got allowed = %t, want %t", name, action, got, want)
			}
		}
	}
}

// An empty conjunction would be true, and so would allow everyone.
func TestEmptyAlternativeAllowsNobody(t *testing.T) {
	admin, empty := []any{"role:admin"}, []any{}
	for _, list := range [][]any{{admin, empty}, {empty, admin}, {empty}} {
		c, err := readCheck(list)
		if err != nil {
			t.Fatal(err)
		}
		if c.allows(nil, auth.Identity{User: "guest", Project: "p"}, target{}, 0) {
			t.Errorf("%v allows a user without roles, want a denial", list)
		}
	}
}

func TestMistypedRuleAllowsNothing(t *testing.T) {
	admin := auth.Identity{User: "a", Project: "p", Roles: []string{"admin"}}
	for _, text := range []string{
		"%@", "role:x or % @", "role:admin%(unknown)s", "project_id:p%(unknown)s", "project_id:%(unknown)s%(project_id)s",
		"not role:", "not :admin", "not https://h/check", "'ab:a",
	} {
		if p, err := New(Secure, []byte(`"`+Backup+`": "`+text+`"`)); err == nil && p.Allows(Backup, admin, "") {
			t.Errorf("%q: got a rule that allows the action, want an error or a rule that denies it", text)
		}
	}
}

func TestZeroPolicyAllowsNothing(t *testing.T) {
	if new(Policy).Allows(Backup, *auth.Admin(), "") {
		t.Error("got the action allowed, want it denied")
	}
}
