package placement

import (
	"net/http"
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/auth"
)

// rejectAllAuth is an Authenticator that rejects every caller.
type rejectAllAuth struct{ challenge string }

func (n rejectAllAuth) Authenticate(*http.Request) (auth.Identity, error) {
	return auth.Identity{}, auth.Unauthenticated("The request you have made requires authentication.", n.challenge)
}

// A caller without a token gets a challenge in the format that OpenStack clients
// expect, regardless of its Accept header.
func TestAuthChallenge(t *testing.T) {
	const challenge = `Keystone uri="https://keystone.example"`
	url := serve(t, storetest.New(), Config{Auth: rejectAllAuth{challenge}})
	for _, accept := range []string{"application/json", "text/html", ""} {
		r, body := send(t, "GET", url+"/resource_providers", "1.39", "", "Accept", accept)
		wantStatus(t, 401, r, body)
		if r.Header.Get("Www-Authenticate") != challenge || r.Header.Get("Content-Type") != "application/json" ||
			body != `{"error": {"code": 401, "title": "Unauthorized", "message": "The request you have made requires authentication."}}` {
			t.Errorf("accepting %q: %v %s", accept, r.Header, body)
		}
	}
}
