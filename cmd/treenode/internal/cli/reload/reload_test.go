package reload

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/transport/certs"
)

func TestReplacedLoginIsPickedUp(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		first := login.Login{Endpoints: []string{"a:1"}, User: "eva", Token: "first"}
		source := Login(first)
		for _, c := range []struct{ endpoint, user, token, want string }{
			{"b:1", "eva", "other-cluster", "first"},
			{"a:1", "bob", "other-user", "first"},
			{"a:1", "eva", "second", "second"},
		} {
			if err := (login.Login{Endpoints: []string{c.endpoint}, User: c.user, Token: c.token}).Save(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(interval)
			if got := source().Token; got != c.want {
				t.Errorf("after a login with the token %q: got %q, want %q", c.token, got, c.want)
			}
		}
	})
}

func TestLoginFollowsOnlyItsOwnClusterToOtherEndpoints(t *testing.T) {
	lab, err := certs.NewAuthority("treenode abcdefgh API", time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		ca, nextCA, token string
		want              bool
	}{
		"new endpoints":                  {"shared", "shared", "first", true},
		"another cluster of a shared CA": {"shared", "shared", "second", false},
		"a new line of the same lab":     {string(lab.Cert), string(lab.Cert), "second", true},
		"another CA":                     {"shared", string(lab.Cert), "first", false},
		"no CA":                          {"", "", "first", false},
	} {
		old := login.Login{Endpoints: []string{"a:1"}, CA: test.ca, User: "eva", Token: "first"}
		next := login.Login{Endpoints: []string{"b:1"}, CA: test.nextCA, User: "eva", Token: test.token}
		if got := replaces(next, old); got != test.want {
			t.Errorf("%s: got followed: %t, want %t", name, got, test.want)
		}
	}
}
