package auth

import (
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/usertoken"
)

func TestNoAuthIgnoresSecrets(t *testing.T) {
	fileToken, longest := "tn_4fzk2l7q5m3a_"+strings.Repeat("b7", 13), strings.Repeat("é", maxNameLength)
	for token, wantUser := range map[string]string{
		fileToken:                     "admin",
		"ann:" + fileToken:            "admin",
		"Bearer " + fileToken:         "admin",
		"tn_ci_made-by-hand-long-ago": "admin",
		usertoken.New():               "admin",
		longest + "x":                 "admin",
		"ann:" + longest + "x":        "admin",
		"ann:vision":                  "ann",
		"tnu_ann":                     "tnu_ann",
		"tnguyen":                     "tnguyen",
		longest + ":" + longest:       longest,
	} {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set(TokenHeader, token)
		if id, err := (NoAuth{Missing: Admin()}).Authenticate(r); err != nil || id.User != wantUser {
			t.Errorf("token %q: got the user %q and the error %v, want %q", token, id.User, err, wantUser)
		}
	}
}

// A user whom a proxy has authenticated must not become the administrator through a name that looks like a secret.
func TestNoAuthKeepsRolesOfSecretName(t *testing.T) {
	const ofPrefixed, ofLong = "sha256-e911c7bbc525a308695718f66a3fe4b7", "sha256-635361c48bb9eab14198e76ea8ab7f1a"
	for token, want := range map[string]Identity{
		"tn_smith":                       {User: ofPrefixed, Project: ofPrefixed},
		"tn_smith:vision":                {User: ofPrefixed, Project: "vision"},
		"ann:" + strings.Repeat("a", 65): {User: "ann", Project: ofLong},
		"ann:vision":                     {User: "ann", Project: "vision"},
	} {
		want.Roles, want.Method = []string{"reader"}, methodNoAuth
		got, err := NoAuth{Missing: Admin()}.Authenticate(request(TokenHeader, token, "X-Roles", "reader"))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("token %q: got %+v and the error %v, want %+v", token, got, err, want)
		}
	}
}
