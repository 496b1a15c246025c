package policy

import (
	"slices"
	"testing"

	"github.com/treenode/treenode/transport/auth"
)

func TestRoleUser(t *testing.T) {
	user := auth.Identity{User: "ann", Project: "vision", Roles: []string{RoleUser}}
	for _, mode := range []Mode{Secure, Legacy} {
		lab, err := New(mode, nil)
		if err != nil {
			t.Fatal(err)
		}
		cloud, err := LoadForKeystone(mode, Files{})
		if err != nil {
			t.Fatal(err)
		}
		for _, action := range Actions() {
			if got, want := lab.Allows(action, user, "vision"), slices.Contains(userActions, action); got != want {
				t.Errorf("%s: Allows(%s) = %v, want %v", mode, action, got, want)
			}
			if cloud.Allows(action, user, "vision") {
				t.Errorf("%s: a Keystone role named user has %s", mode, action)
			}
		}
	}
}
