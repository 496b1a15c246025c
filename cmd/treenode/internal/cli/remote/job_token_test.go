package remote

import (
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// A token is USER-ROLE-NUMBER. Each step has the token in the file, and then those that the cluster rejects.
func TestJobFollowsItsTokenFileOnlyAsItsOwnUser(t *testing.T) {
	const first = "admin-admin-1"
	for name, c := range map[string]struct {
		steps          []string
		user           string
		want, wantKept string
	}{
		"same user":                 {steps: []string{"admin-admin-2"}, want: "admin-admin-2"},
		"expired before":            {steps: []string{"admin-admin-2 " + first}, want: "admin-admin-2"},
		"new token is not valid":    {steps: []string{"admin-admin-2 admin-admin-2"}, want: first},
		"new token becomes valid":   {steps: []string{"admin-admin-2 admin-admin-2", "admin-admin-2"}, want: "admin-admin-2"},
		"outage":                    {steps: []string{"ann-user-1 outage"}, want: first},
		"a person":                  {steps: []string{"ann-user-1"}, want: first, wantKept: first},
		"a person, then revoked":    {steps: []string{"ann-user-1", "ann-user-2 " + first}, want: first, wantKept: first},
		"revoked, then a person":    {steps: []string{first, "ann-user-1 " + first}, want: first, wantKept: first},
		"revoked before a restart":  {user: "admin", steps: []string{"ann-user-1 " + first}, want: first, wantKept: first},
		"renewed before a restart":  {user: "ann", steps: []string{"ann-user-2 " + first}, want: "ann-user-2"},
		"the user was a login name": {user: "ann", steps: []string{first, "ann-user-1 " + first}, want: first, wantKept: first},
		"outage, revoked, a person": {steps: []string{first + " outage", first, "ann-user-1 " + first}, want: first, wantKept: first},
		"a person, then renewed":    {steps: []string{"ann-user-1", "admin-admin-2 " + first}, want: "admin-admin-2", wantKept: "admin-admin-2"},
		"a service":                 {steps: []string{"ci-service-1"}, want: first, wantKept: first},
		"a service, then revoked":   {steps: []string{"ci-service-1", "ci-service-1 " + first}, want: "ci-service-1", wantKept: "ci-service-1"},
	} {
		conn := &Conn{jobToken: &JobToken{token: first, user: c.user, mustAsk: true}}
		for _, step := range c.steps {
			inFile, rejected, _ := strings.Cut(step, " ")
			conn.jobToken.identify = func(token string) (wire.Identity, error) {
				if code := map[string]wire.Code{token: wire.CodeUnauthenticated, "outage": wire.CodeNotReady}[rejected]; code != "" {
					return wire.Identity{}, &client.Error{WireError: &wire.Error{Code: code}}
				}
				words := strings.Split(token, "-")
				return wire.Identity{User: words[0], Roles: slices.Clone(words[1:2])}, nil
			}
			_ = conn.jobToken.follow(inFile) // the token shows the effect of an error
		}
		if got, kept := conn.jobToken.token, conn.KeptToken(); got != c.want || kept != c.wantKept {
			t.Errorf("%s: got the token %q, and %q for other processes; want %q and %q", name, got, kept, c.want, c.wantKept)
		}
	}
}

func TestJobAsksForItsUserOnceAndOnlyOnRequest(t *testing.T) {
	for name, c := range map[string]struct {
		user string
		err  error
	}{
		"valid token":       {user: "ann"},
		"no authentication": {},
		"revoked token":     {err: &client.Error{WireError: &wire.Error{Code: wire.CodeUnauthenticated}}},
	} {
		requests := 0
		j := NewJobToken(Job{Token: "t"}, func(string) (wire.Identity, error) {
			requests++
			return wire.Identity{User: c.user}, c.err
		})
		j.Source(func() string { return "t" })
		before := requests
		j.LearnUser()
		if err := j.follow("t"); err != nil || before != 0 || requests != 1 {
			t.Errorf("%s: got %v, %d requests before LearnUser and %d in all; want no error, 0 and 1", name, err, before, requests)
		}
	}
}
