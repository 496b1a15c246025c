package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/auth"
)

// Only an outage of Keystone lets a long response go on unverified, and only until the token expires.
func TestBackupOutlastsOnlyOutageOfKeystone(t *testing.T) {
	outage := &auth.Error{Status: http.StatusServiceUnavailable}
	for name, c := range map[string]struct {
		method   string
		validFor time.Duration
		err      error
		goesOn   bool
	}{
		"outage":                   {"keystone", time.Hour, outage, true},
		"outage beyond the expiry": {"keystone", time.Second, outage, false},
		"revoked token":            {"keystone", time.Hour, auth.Unauthenticated("gone", ""), false},
		"outage of another method": {"token", time.Hour, outage, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			id, authn := *auth.Admin(), &accountAuth{}
			id.Method, id.Expires = c.method, time.Now().Add(c.validFor)
			authn.Store(&account{id: id})
			s, r := newTestServer(t, newNode(), Config{Auth: authn}), httptest.NewRequest(http.MethodGet, "/v1/backup", nil)
			r.Header.Set(auth.TokenHeader, "ann")
			out := revokingRecorder{httptest.NewRecorder(), func() {
				authn.Store(&account{err: c.err})
				time.Sleep(10 * time.Second)
			}}
			defer func() {
				if aborted := recover() != nil; aborted == c.goesOn || (out.Body.Len() > 0) != c.goesOn {
					t.Errorf("%s: got %d bytes and aborted = %t, want the backup to go on = %t", name, out.Body.Len(), aborted, c.goesOn)
				}
			}()
			s.ServeHTTP(out, r)
		})
	}
}
