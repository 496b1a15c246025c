package login

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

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
