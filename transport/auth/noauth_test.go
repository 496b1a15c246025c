package auth

import (
	"net/http/httptest"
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
