package clientcert

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/auth"
)

const mappings = `
- {common_name: nova, user: nova, project: service, roles: [service]}
- {uri: "spiffe://example/watch", user: watch, system: true, roles: [reader]}
- {uri: "treenode://peer/n1", user: n1, project: p, roles: [admin]}
`

func certificate(t *testing.T, name string, uris ...string) *x509.Certificate {
	t.Helper()
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
	for _, text := range uris {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		c.URIs = append(c.URIs, u)
	}
	return c
}

type fakeTokenAuth struct{}

func (fakeTokenAuth) Authenticate(r *http.Request) (auth.Identity, error) {
	if auth.Token(r) == "good" {
		return auth.Identity{User: "by-token"}, nil
	}
	return auth.Identity{}, auth.Unauthenticated("no", "")
}

func openMappings(t *testing.T) (a *Authenticator, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "certs.yaml")
	if err := os.WriteFile(path, []byte(mappings), 0o600); err != nil {
		t.Fatal(err)
	}
	a, err := Open(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	return a, path
}

func TestFileIsReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, path := openMappings(t)
		a.Reloader().Report = func(bool, error) {}
		go a.Reloader().Watch(t.Context(), time.Second)
		write := func(text string) func() error { return func() error { return os.WriteFile(path, []byte(text), 0o600) } }
		r := httptest.NewRequest("GET", "/v1/providers", nil)
		r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{certificate(t, "nova")}}}
		for _, step := range []struct {
			what   string
			change func() error
			after  time.Duration
			want   bool
		}{
			{"the file is invalid", write("a: b"), 3 * time.Second, true},
			{"the line is removed", write(strings.Replace(mappings, "- {common_name", "# {common_name", 1)), 3 * time.Second, false},
			{"the line is back", write(mappings), 3 * time.Second, true},
			{"the file is missing briefly", func() error { return os.Remove(path) }, 5 * time.Second, true},
			{"the file stays missing", func() error { return nil }, 7 * time.Second, false},
			{"the file is back", write(mappings), 3 * time.Second, true},
			{"the file is empty", write(""), 3 * time.Second, false},
		} {
			if err := step.change(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(step.after)
			synctest.Wait()
			if _, err := a.Authenticate(r); (err == nil) != step.want {
				t.Errorf("%s: got the error %v, want acceptance to be %t", step.what, err, step.want)
			}
		}
	})
}

func TestCertificates(t *testing.T) {
	path := filepath.Join(t.TempDir(), "certs.yaml")
	if err := os.WriteFile(path, []byte(mappings), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name     string
		cert     *x509.Certificate
		verified bool
		token    string
		next     auth.Authenticator
		want     string // expected user; "" if rejected
	}{
		{"by its name", certificate(t, "nova"), true, "", nil, "nova"},
		{"by its URI", certificate(t, "nova", "spiffe://example/watch"), true, "", nil, "watch"},
		{"unknown", certificate(t, "other"), true, "", nil, ""},
		{"without a name", certificate(t, ""), true, "", nil, ""},
		{"not verified", certificate(t, "nova"), false, "", nil, ""},
		{"a node's", certificate(t, "nova", "treenode://peer/n1"), true, "", nil, ""},
		{"another URI, the name known", certificate(t, "nova", "spiffe://example/x"), true, "", nil, "nova"},
		{"by its second URI", certificate(t, "nova", "spiffe://example/x", "spiffe://example/watch"), true, "", nil, "watch"},
		{"a node's, by its second URI", certificate(t, "", "spiffe://example/watch", "treenode://peer/n2"), true, "", nil, ""},
		{"a name that is another's URI", certificate(t, "spiffe://example/watch"), true, "", nil, ""},
		{"a URI that is another's name", certificate(t, "other", "nova"), true, "", nil, ""},
		{"with a token", certificate(t, "nova"), true, "good", fakeTokenAuth{}, "by-token"},
		{"with a bad token", certificate(t, "nova"), true, "bad", fakeTokenAuth{}, ""},
		{"unknown, with a token", certificate(t, "other"), true, "good", fakeTokenAuth{}, "by-token"},
		{"none", nil, false, "good", fakeTokenAuth{}, "by-token"},
	} {
		a, err := Open(path, c.next)
		if err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequest("GET", "/v1/providers", nil)
		r.Header.Set(auth.TokenHeader, c.token)
		r.Header.Set("X-Ssl-Client-S-Dn", "CN=nova") // proxy headers must be ignored
		if c.cert != nil {
			r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{c.cert}}
			if c.verified {
				r.TLS.VerifiedChains = [][]*x509.Certificate{{c.cert, certificate(t, "nova")}} // the CA's name must be ignored
			}
		}
		id, err := a.Authenticate(r)
		if id.User != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: Authenticate() = %+v, %v; want user %q, or an error if that is empty", c.name, id, err, c.want)
		}
	}
}

func TestCertificateHasTheIdentityOfItsMapping(t *testing.T) {
	a, _ := openMappings(t)
	for cert, want := range map[*x509.Certificate]auth.Identity{
		certificate(t, "nova"):                       {User: "nova", Project: "service", Roles: []string{"service"}, Method: "certificate"},
		certificate(t, "", "spiffe://example/watch"): {User: "watch", System: true, Roles: []string{"reader"}, Method: "certificate"},
	} {
		if got, _ := a.users.Load().identityOf(cert); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	for name, want := range map[string]bool{"nova": true, "watch": true, "service": false} {
		if got := a.HasUser(name); got != want {
			t.Errorf("HasUser(%q) = %t, want %t", name, got, want)
		}
	}
}

func TestParseRejectsInvalidMappings(t *testing.T) {
	for text, part := range map[string]string{
		"a: b": "", "- {user: u, project: p, roles: [r]}": "common_name",
		"- {common_name: a, uri: b, user: u, project: p, roles: [r]}":                                              "common_name",
		"- {common_name: a, project: p, roles: [r]}":                                                               "user",
		"- {common_name: a, user: u, roles: [r]}":                                                                  "project",
		"- {common_name: a, user: u, project: p}":                                                                  "roles",
		"- {common_name: a, user: u, project: p, role: [r]}":                                                       "role",
		"- {common_name: a, user: u, project: p, roles: [r]}\n- {common_name: a, user: v, project: p, roles: [r]}": "twice",
	} {
		if _, err := parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%q: %v, want something with %q", text, err, part)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(mappings))
	f.Fuzz(func(_ *testing.T, text []byte) { _, _ = parse("f", text) })
}
