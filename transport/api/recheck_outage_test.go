package api

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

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
		"lost role":                {"keystone", time.Hour, nil, false},
		"outage of another method": {"token", time.Hour, outage, false},
	} {
		t.Run(name, func(t *testing.T) {
			id, authn := *auth.Admin(), &accountAuth{}
			id.Method, id.Expires = c.method, time.Now().Add(c.validFor)
			authn.Store(&account{id: id})
			var log strings.Builder // the server logs a handler's panic, and then aborts too
			config := Config{Auth: authn, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})}
			s, r := newTestServer(t, newNode(), config), httptest.NewRequest(http.MethodGet, "/v1/backup", nil)
			now := time.Now()
			s.Now = func() time.Time { // each check is due
				now = now.Add(10 * time.Second)
				return now
			}
			r.Header.Set(auth.TokenHeader, "ann")
			out := revokingRecorder{httptest.NewRecorder(), func() {
				authn.Store(&account{id: auth.Identity{User: id.User, Project: id.Project, Method: c.method}, err: c.err})
			}}
			defer func() {
				panicked := recover()
				aborted := panicked == http.ErrAbortHandler //nolint:errorlint // a panic's value
				if (panicked != nil && !aborted) || strings.Contains(log.String(), "panic") {
					t.Errorf("got the panic %v and the log %q, want no other panic than the abort", panicked, log.String())
				}
				if aborted == c.goesOn || (out.Body.Len() > 0) != c.goesOn {
					t.Errorf("got %d bytes and aborted = %t, want the backup to go on = %t", out.Body.Len(), aborted, c.goesOn)
				}
			}()
			s.ServeHTTP(out, r)
		})
	}
}
