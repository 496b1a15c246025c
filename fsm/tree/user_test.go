package tree

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func addUser(name, role string, token byte) AddUser {
	op := AddUser{Name: name, Project: "lab", Roles: []string{role}, Token: "default", Hash: TokenHash{token, 0xab, 0xcd, 0xef}}
	if role == agentRole {
		op.Project = ""
	}
	return op
}

// applyChecked returns the code of the rejection, or the next state after checking its invariants.
func applyChecked(t *testing.T, s *State, txn Txn) (*State, Code) {
	t.Helper()
	next, _, err := s.Apply(now, txn, nil)
	if e, ok := errors.AsType[*Error](err); ok {
		return s, e.Code
	}
	if err := errors.Join(err, next.Check()); err != nil {
		t.Fatal(err)
	}
	return next, 0
}

func TestUserRules(t *testing.T) {
	root, ann, bob := addUser("root", "admin", 1), addUser("ann", "user", 2), addUser("bob", "Admin", 3)
	s := mustApply(t, New(), root, ann)
	var manyTokens []Op
	for i := range byte(MaxUserTokens) {
		manyTokens = append(manyTokens, SetUserToken{"ann", fmt.Sprint("t", i), TokenHash{9, i}})
	}
	for name, c := range map[string]struct {
		ops  []Op
		want Code
	}{
		"same name":                       {[]Op{addUser("ann", "user", 3)}, CodeUserExists},
		"same token":                      {[]Op{addUser("bob", "user", 1)}, CodeInvalid},
		"another's token":                 {[]Op{SetUserToken{"ann", "ci", root.Hash}}, CodeInvalid},
		"no hash":                         {[]Op{AddUser{Name: "bob", Roles: []string{"user"}, Token: "default"}}, CodeInvalid},
		"name with a space":               {[]Op{addUser("ann ", "user", 3)}, CodeInvalid},
		"name of the default limit":       {[]Op{addUser(EveryUser, "user", 3)}, CodeInvalid},
		"agent without a host":            {[]Op{addUser("bob", "agent", 3)}, CodeInvalid},
		"agent with another role":         {[]Op{addUser("agent:h", "agent", 3), UpdateUser{Name: "agent:h", Roles: []string{"admin"}}}, CodeInvalid},
		"agent with a project":            {[]Op{addUser("agent:h", "agent", 3), UpdateUser{Name: "agent:h", Project: "lab"}}, CodeInvalid},
		"agent with an empty host":        {[]Op{addUser("agent:", "agent", 3)}, CodeInvalid},
		"host of two lines":               {[]Op{addUser("agent:h\nroot", "agent", 3)}, CodeInvalid},
		"name that looks like another":    {[]Op{addUser("r\u043eot", "user", 3)}, CodeInvalid},
		"two roles in one":                {[]Op{addUser("bob", "user,admin", 3)}, CodeInvalid},
		"no role":                         {[]Op{AddUser{Name: "bob", Token: "default", Hash: bob.Hash}}, CodeInvalid},
		"as many tokens as allowed":       {manyTokens[1:], 0},
		"too many tokens":                 {manyTokens, CodeInvalid},
		"unknown user":                    {[]Op{RemoveUser{Name: "bob"}}, CodeUserNotFound},
		"unknown token":                   {[]Op{SetUserToken{User: "ann", Token: "ci"}}, CodeUserNotFound},
		"last administrator":              {[]Op{RemoveUser{Name: "root"}}, CodeLastAdministrator},
		"last administrator's role":       {[]Op{UpdateUser{Name: "root", Roles: []string{"user"}}}, CodeLastAdministrator},
		"last administrator's token":      {[]Op{SetUserToken{User: "root", Token: "default"}}, CodeLastAdministrator},
		"new token for the administrator": {[]Op{SetUserToken{"root", "default", TokenHash{7}}}, 0},
		"one of two administrators":       {[]Op{bob, RemoveUser{Name: "root"}}, 0},
		"the other has no token":          {[]Op{bob, SetUserToken{User: "bob", Token: "default"}, RemoveUser{Name: "root"}}, CodeLastAdministrator},
	} {
		if _, got := applyChecked(t, s, Txn{Ops: c.ops}); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTooManyUsers(t *testing.T) {
	ops := make([]Op, MaxUsers)
	for i := range ops {
		ops[i] = AddUser{Name: fmt.Sprint("u", i), Roles: []string{"user"}, Token: "t", Hash: TokenHash{1, byte(i), byte(i >> 8)}}
	}
	if _, code := applyChecked(t, mustApply(t, New(), ops...), Txn{Ops: []Op{addUser("ann", "user", 2)}}); code != CodeInvalid {
		t.Errorf("one user too many: %v", code)
	}
}

func TestFoundingHappensOnce(t *testing.T) {
	found := FoundUsers{[]AddUser{addUser("root", "admin", 1), addUser("agent:h", "agent", 2)}}
	s := mustApply(t, New(), found, addUser("bob", "admin", 3), RemoveUser{Name: "root"}, RemoveUser{Name: "agent:h"})
	if s = mustApply(t, s, found); s.NumUsers() != 1 {
		t.Errorf("founding again left %d users", s.NumUsers())
	}
	ann, _ := mustApply(t, New(), addUser("ann", "user", 4), FoundUsers{[]AddUser{addUser("ann", "admin", 5), found.Users[0]}}).FindUser("ann")
	equal(t, "the roles of a user who existed before the founding", ann.Roles, []string{"user"})
	if _, code := applyChecked(t, New(), Txn{Ops: []Op{FoundUsers{found.Users[1:]}}}); code != CodeInvalid {
		t.Errorf("founding without an administrator: %v", code)
	}
}

func TestRemoveUserAndClaims(t *testing.T) {
	claim := func(n int, user, project string) Op {
		return Claim{[]ConsumerClaim{{Consumer: testUUID(n), User: user, Project: project, Allocations: []AllocationOf{alloc("h", "VCPU", 1)}}}}
	}
	ann, idle := addUser("ann", "user", 1), addUser("idle", "user", 2)
	s := mustApply(t, New(), ann, idle, CreateProvider{UUID: testUUID(1), Name: "h"},
		PutInventories{Provider: ByName("h"), Inventories: invs(inv("VCPU", 8))},
		claim(10, "ann", "lab"), claim(11, "ann", "other"), claim(12, "bob", "lab"))
	for release, want := range map[bool]int{false: 3, true: 1} {
		next := mustApply(t, s, RemoveUser{"ann", release}, RemoveUser{"idle", release})
		next, err := next.Renumbered(next.Revision(), func(_ string, g Generation) uint64 { return g.Generation }) // as a restore does
		if err != nil {
			t.Fatal(err)
		}
		_, valid := next.UserByToken(ann.Hash)
		_, remembered := next.FindRevokedToken(ann.Hash)
		prefix := fmt.Sprintf("release %t: ", release)
		equal(t, prefix+"token is valid", valid, false)
		equal(t, prefix+"token is remembered", remembered, true)
		equal(t, prefix+"revoked tokens", next.NumRevokedTokens(), 1)
		equal(t, prefix+"consumers", next.NumConsumers(), want)
	}

	s = mustApply(t, mustApply(t, s, RemoveUser{Name: "ann"}), RemoveUser{"ann", true})
	if s.NumConsumers() != 1 {
		t.Errorf("a release after the removal leaves %d consumers", s.NumConsumers())
	}
	for _, name := range []string{"ann", "bob"} { // ann has nothing left, and bob was never stored
		if _, got := applyChecked(t, s, Txn{Ops: []Op{RemoveUser{name, true}}}); got != CodeUserNotFound {
			t.Errorf("releasing the claims of %s: got %v", name, got)
		}
	}
}

func TestUserChangesOmitHashes(t *testing.T) {
	ann := addUser("ann", "user", 1)
	var got []string
	batch := New().Batch()
	for i, op := range []Op{ann, SetUserToken{"ann", "default", addUser("", "", 2).Hash}, RemoveUser{Name: "ann"}} {
		if _, err := batch.Apply(Time(i)*second, Txn{Ops: []Op{op}}, nil); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(Summary(op), hex.EncodeToString(ann.Hash[1:4])) {
			t.Errorf("the summary %q has the hash", Summary(op))
		}
		for c := range batch.Touched().Changes() {
			got = append(got, fmt.Sprintf("%s %s %s: %s>%s", c.Kind, c.Name, c.Field, c.Before, c.After))
		}
	}
	equal(t, "changes", got, []string{
		"user ann roles: >user", "user ann project: >lab", "user ann token default: >1970-01-01T00:00:00Z",
		"user ann token default: 1970-01-01T00:00:00Z>1970-01-01T00:00:01Z",
		"user ann roles: user>", "user ann project: lab>", "user ann token default: 1970-01-01T00:00:01Z>",
	})
}

func TestOwnHost(t *testing.T) {
	trait := func(name string) Op { return ChangeTraits{Add, ByName(name), []string{"HW_NUMA_ROOT"}} }
	cordon := func(name, reason string) Op { return CordonProvider{Provider: ByName(name), Reason: reason} }
	s := mustApply(t, New(), addUser("agent:h_vm", "agent", 1), addUser("agent:h_2", "agent", 2),
		create(1, "rack", ""), create(2, "h", "rack"), create(3, "other", "rack"), create(4, "h_a", "h"), create(5, "h_b", "h"), create(6, "h_c", "h"),
		create(7, "h_vm", "h"), cordon("h_b", "repair"), cordon("h_c", AgentReason+"missing"))
	for name, c := range map[string]struct {
		host    string
		ops     []Op
		allowed bool
	}{
		"own providers":           {"h", []Op{trait("h"), trait("h_a"), trait("h_b")}, true},
		"reshaping":               {"h", []Op{create(9, "h_d", "h_a"), RenameProvider{ByName("h_a"), "tmp"}, RenameProvider{ByName("tmp"), "h_e"}, RemoveProvider{Provider: ByName("h_c")}}, true},
		"own cordons":             {"h", []Op{cordon("h_a", AgentReason+"busy"), UncordonProvider{ByName("h_c")}}, true},
		"creating the host":       {"new", []Op{create(9, "new", ""), create(10, "new_a", "new")}, true},
		"creating it below":       {"new", []Op{create(9, "new", "other")}, false},
		"creating another root":   {"h", []Op{create(9, "h_root", "")}, false},
		"creating below another":  {"h", []Op{create(9, "h_d", "other")}, false},
		"taking a foreign name":   {"h", []Op{create(9, "gpu-9", "h")}, false},
		"taking an agent's name":  {"h", []Op{create(9, "h_2", "h")}, false},
		"another host":            {"h", []Op{trait("other")}, false},
		"the parent":              {"h", []Op{trait("rack")}, false},
		"a nested host":           {"h", []Op{trait("h_vm")}, false},
		"adopting by name":        {"new", []Op{RenameProvider{ByName("other"), "new"}}, false},
		"adopting as a child":     {"h", []Op{MoveProvider{ByName("other"), ByName("h")}}, false},
		"moving a device out":     {"h", []Op{MoveProvider{ByName("h_a"), ByName("other")}}, false},
		"moving the host":         {"h", []Op{MoveProvider{Provider: ByName("h")}}, false},
		"recreating the host":     {"other", []Op{RemoveProvider{Provider: ByName("other")}, create(3, "other", "")}, false},
		"operator's cordon":       {"h", []Op{UncordonProvider{ByName("h_b")}}, false},
		"replacing that cordon":   {"h", []Op{cordon("h_b", "other reason")}, false},
		"recreating the cordoned": {"h", []Op{RemoveProvider{Provider: ByName("h_b")}, create(5, "h_b", "h")}, false},
		"posing as an operator":   {"h", []Op{cordon("h_a", "repair")}, false},
	} {
		want := CodeForbidden
		if c.allowed {
			want = 0
		}
		if _, got := applyChecked(t, s, Txn{Preconditions: []Precondition{{Kind: OwnHost, Provider: ByName(c.host)}}, Ops: c.ops}); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
