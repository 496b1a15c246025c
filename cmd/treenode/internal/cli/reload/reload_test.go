package reload

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client/login"
)

func TestReplacedLoginIsPickedUp(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		first := login.Login{Endpoints: []string{"a:1"}, User: "eva", Token: "first"}
		source := LoginToken(first)
		for _, c := range []struct{ endpoint, user, token, want string }{
			{"b:1", "eva", "other-cluster", "first"},
			{"a:1", "bob", "other-user", "first"},
			{"a:1", "eva", "second", "second"},
		} {
			if err := (login.Login{Endpoints: []string{c.endpoint}, User: c.user, Token: c.token}).Save(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(interval)
			if got, err := source(t.Context()); got != c.want || err != nil {
				t.Errorf("after a login with the token %q: got %q, %v; want %q", c.token, got, err, c.want)
			}
		}
	})
}
