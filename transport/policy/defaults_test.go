package policy

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/auth"
)

// defaultRights returns the callers who have an action by default. The lists are written out, not derived from the rules,
// so that a wrong rule shows.
func defaultRights(mode Mode, keystone bool, action string) []string {
	const (
		admins  = "admin system-admin "
		writers = admins + "service "
		readers = writers + "system-reader "
		inScope = "admin service reader member user no-role " // the callers who have a project
	)
	user, member := "user ", "member "
	if keystone {
		user, member = "", ""
	}
	secure, open := "", inScope+"system-admin system-reader"
	switch action {
	case WriteCluster, WriteGenerations, WriteStandardNames, ReadUsers, WriteUsers:
		secure, open = admins, admins
	case WriteLimits, ReadAudit, Backup:
		secure = admins
	case ReadOwnHistory, ReadHours:
		secure = admins + user
	case WriteProviders, WriteCordons, WriteVocabulary, WriteConsumers, ReadJobs, Reshape, Transact:
		secure = writers
	case ReadCluster, ReadMetrics:
		secure = readers
	case ReadProviders, ReadVocabulary, ReadConsumers:
		secure = readers + user
	case ReadDescription:
		secure = readers + user + "reader"
	case WriteHolds:
		secure, open = "admin service "+member, inScope
	case WriteOwnClaims:
		secure, open = "admin service "+member+user, inScope
	case OwnHost:
		secure, open = "agent", "agent"
	case PlacementUsages:
		secure, open = "admin service reader", inScope
	case PlacementReshape:
		secure, open = "service", inScope
		if mode == Legacy {
			secure += " admin"
		}
	default:
		secure, open = "admin service", inScope
	}
	if mode == Open {
		return strings.Fields(open)
	}
	return strings.Fields(secure)
}

func TestDefaultRightsOfEveryRole(t *testing.T) {
	callers := map[string]auth.Identity{
		"no-role":       {User: "u", Project: "p"},
		"system-admin":  {User: "u", System: true, Roles: []string{"admin"}},
		"system-reader": {User: "u", System: true, Roles: []string{"reader"}},
		"agent":         {User: "agent:h", Roles: []string{RoleAgent}},
	}
	for _, role := range Roles() {
		callers[role] = auth.Identity{User: "u", Project: "p", Roles: []string{role}}
	}
	for keystone, load := range map[bool]func(Mode, Files) (*Policy, error){false: Load, true: LoadForKeystone} {
		for _, mode := range []Mode{Secure, Legacy, Open} {
			p, err := load(mode, Files{})
			if err != nil {
				t.Fatal(err)
			}
			for _, action := range Actions() {
				allowed := defaultRights(mode, keystone, action)
				for name, id := range callers {
					if got, want := p.Allows(action, id, "p"), slices.Contains(allowed, name); got != want {
						t.Errorf("%s by %s in mode %s, with Keystone = %t: got allowed = %t, want %t", action, name, mode, keystone, got, want)
					}
				}
			}
		}
	}
}

// A file that restricts a wide rule must not leave the narrower rule open.
func TestNarrowRuleFollowsItsWiderRule(t *testing.T) {
	admin := auth.Identity{User: "u", Project: "p", Roles: []string{"admin"}}
	for narrow, wide := range map[string]string{WriteOwnClaims: WriteHolds, ReadOwnHistory: ReadAudit, ReadHours: ReadAudit, ReadUsers: WriteUsers} {
		for _, mode := range []Mode{Secure, Open} {
			p, err := New(mode, []byte(wide+": '!'"))
			if err != nil {
				t.Fatal(err)
			}
			if p.Allows(narrow, admin, "") {
				t.Errorf("mode %s without %s: got %s allowed, want it denied", mode, wide, narrow)
			}
		}
	}
}
