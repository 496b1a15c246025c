package login

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
)

func TestClientsOfOneLoginRepeatANewToken(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	defer node.Close()
	issueAs := func(caller string) string {
		if err := (Login{Endpoints: []string{node.URL}, User: caller, Token: caller}).Save(); err != nil {
			t.Fatal(err)
		}
		c, err := NewClient()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		token, err := c.AddUser(client.WithRequestID(t.Context(), "0190b3a4-0000-7000-8000-000000000003"), client.NewUser{Name: "ann"})
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	if first, again, other := issueAs("eva"), issueAs("eva"), issueAs("bob"); again != first || other == first {
		t.Errorf("got %q, then %q, and %q as another caller; want only the first two equal", first, again, other)
	}
}

func TestClientFollowsAChangedLogin(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	gone := httptest.NewServer(http.NotFoundHandler())
	defer gone.Close()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"user":%q}`, r.Header.Get("X-Auth-Token"))
	}))
	defer node.Close()
	if err := (Login{Endpoints: []string{gone.URL}, User: "eva", Token: "first"}).Save(); err != nil {
		t.Fatal(err)
	}
	c, err := NewClient()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := (Login{Endpoints: []string{gone.URL, node.URL}, User: "eva", Token: "second"}).Save(); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		who, err := c.WhoAmI(t.Context())
		if who.User == "second" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("got %q and %v, want the second token at the new endpoint", who.User, err)
		}
	}
}
