package login

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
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

// A running client must not send the token of another user or of another cluster.
func TestSuccessorIsOfTheSameUserAndCluster(t *testing.T) {
	const shared = "the CA of an organisation"
	ofInit := selfSigned(t, "treenode abcdefgh API")
	for name, c := range map[string]struct {
		ca   string // of the current login
		next Login
		want bool
	}{
		"a new token":                      {shared, Login{[]string{"c:1", "b:1"}, shared, "ann", "new"}, true},
		"another user":                     {shared, Login{[]string{"a:1", "b:1"}, shared, "bob", "new"}, false},
		"another CA":                       {shared, Login{[]string{"a:1", "b:1"}, ofInit, "ann", "new"}, false},
		"another cluster of a shared CA":   {shared, Login{[]string{"c:1"}, shared, "ann", "new"}, false},
		"moved, with the same token":       {shared, Login{[]string{"c:1"}, shared, "ann", "old"}, true},
		"moved, with the cluster's own CA": {ofInit, Login{[]string{"c:1"}, ofInit, "ann", "new"}, true},
		"no CA, and all endpoints":         {"", Login{[]string{"c:1", "b:1", "a:1"}, "", "ann", "new"}, true},
		"no CA, and only some endpoints":   {"", Login{[]string{"a:1"}, "", "ann", "new"}, false},
	} {
		current := Login{[]string{"a:1", "b:1"}, c.ca, "ann", "old"}
		want := map[bool]Login{true: c.next, false: current}[c.want]
		if got := current.Successor([]Login{{User: "eva"}, c.next}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v with the token %s, want %v with %s", name, got, got.Token, want, want.Token)
		}
	}
}
