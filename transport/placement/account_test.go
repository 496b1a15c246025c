package placement

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
)

// fixedAccount authenticates everybody as one identity.
type fixedAccount auth.Identity

func (a fixedAccount) Authenticate(*http.Request) (auth.Identity, error) {
	return auth.Identity(a), nil
}

// A node that is behind knows earlier roles, by which it must not deny a request finally.
func TestEarlierRolesForbidNothing(t *testing.T) {
	hash := tree.TokenHash{1}
	for role, want := range map[string]int{"admin": 503, "user": 403} {
		node := storetest.New()
		id, err := node.RequestID()
		if err != nil {
			t.Fatal(err)
		}
		add := tree.AddUser{Name: "ann", Project: "ml", Roles: []string{role}, Token: "t", Hash: hash}
		if r, err := node.Propose(t.Context(), fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{add}}}); err != nil || r.Refused != nil {
			t.Fatalf("adding a user: got %v, %v, want success", r.Refused, err)
		}
		h, err := New(node, Config{Auth: fixedAccount{User: "ann", Project: "ml", Roles: []string{"user"}, Token: hash}})
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(h)
		t.Cleanup(server.Close)
		r, body := send(t, "POST", server.URL+"/resource_providers", "1.20", `{"name": "host"}`)
		wantStatus(t, want, r, body)
	}
}
