package server

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/usertoken"
)

func TestStoredUsersNeedAnExplicitChoiceOfAuth(t *testing.T) {
	synctest.Test(t, testStoredUsersNeedAnExplicitChoiceOfAuth)
}

func testStoredUsersNeedAnExplicitChoiceOfAuth(t *testing.T) {
	token := usertoken.New()
	c := startWithUsers(t, 1, token)
	expectCode(t, "")(c.login(t, 0, token).Users(t.Context()))
	if err := c.servers[0].Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	config := c.configs[0]
	config.Auth, config.StoredUsers, config.AuthByDefault = nil, nil, true
	if _, err := Start(config); !errors.Is(err, errUsersWithoutAuth) {
		t.Fatalf("by default: got %v, want %v", err, errUsersWithoutAuth)
	}
	config.AuthByDefault = false
	s, err := Start(config)
	if err != nil {
		t.Fatalf("by choice: got %v, want the node to start", err)
	}
	check(t, s.Shutdown(t.Context()))
}

// A new node gets the users only after its start, when it copies the state of its cluster.
func TestNodeWithoutAuthStopsOnceItHasUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulateSecure(t, 1, func(c *Config) { c.AuthByDefault = true })
		c.awaitReady(t)
		s, sender := c.servers[0], c.client(t)
		wantStatus := func(want int) {
			t.Helper()
			for _, path := range []string{"/v1/providers", "/resource_providers"} {
				if got := c.get(t, sender, path, "admin"); got != want {
					t.Errorf("GET %s: got status %d, want %d", path, got, want)
				}
			}
		}
		wantStatus(http.StatusOK)
		add := tree.AddUser{Name: "root", Project: "admin", Roles: []string{"admin"}, Token: "default", Hash: usertoken.Sum("secret")}
		requestID, err := s.node.RequestID()
		check(t, err)
		result, err := s.node.Propose(t.Context(), fsm.Command{RequestID: requestID, Txn: tree.Txn{Ops: []tree.Op{add}}})
		if err != nil || result.Refused != nil {
			t.Fatalf("got the error %v and the rejection %v, want a new user", err, result.Refused)
		}
		wantStatus(http.StatusServiceUnavailable)
		time.Sleep(usersPollInterval)
		synctest.Wait()
		if !errors.Is(s.Err(), errUsersWithoutAuth) {
			t.Errorf("got the failure %v, want %v", s.Err(), errUsersWithoutAuth)
		}
	})
}
