package keystone

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/auth/authtest"
)

const (
	user     = "treenode"
	password = "s3cret-of-the-node"
)

// clock is a fake clock that tests advance.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func newClock() *clock { return &clock{now: time.Unix(1_800_000_000, 0)} }

func (c *clock) read() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

// logBuffer collects log output. It is safe for concurrent use.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

type fixture struct {
	*testing.T
	*authtest.Keystone
	*clock
	*Authenticator
	log *logBuffer
}

func newFixture(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	w := &fixture{T: t, clock: newClock(), log: &logBuffer{}}
	w.Keystone = authtest.New(user, password, w.read)
	t.Cleanup(w.Keystone.Close)
	c := Config{
		AuthURL: w.URL, WWWAuthenticateURI: "https://keystone.example", Username: user, UserDomainName: "Default", Password: password,
		ProjectName: "service", ProjectDomainName: "Default",
	}
	if change != nil {
		change(&c)
	}
	if err := c.check(); err != nil {
		t.Fatal(err)
	}
	a, err := newAuthenticator(c, auth.NewAttempts(1000, 1000), hclog.New(&hclog.LoggerOptions{Level: hclog.Trace, Output: w.log}), w.read)
	if err != nil {
		t.Fatal(err)
	}
	a.service.wait = func(ctx context.Context, _ time.Duration) bool { return ctx.Err() == nil }
	w.Authenticator = a
	return w
}

func request(token string, headers ...string) *http.Request {
	r := httptest.NewRequest("GET", "/resource_providers", nil)
	r.Header.Set(auth.TokenHeader, token)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return r
}

// status authenticates r and returns 200 on success, or else the error's status.
func (w *fixture) status(r *http.Request) int {
	w.Helper()
	_, err := w.Authenticate(r)
	if err == nil {
		return http.StatusOK
	}
	var authErr *auth.Error
	if !errors.As(err, &authErr) {
		w.Fatalf("%v is no *auth.Error", err)
	}
	if authErr.Status == 401 && authErr.Challenge != `Keystone uri="https://keystone.example"` {
		w.Errorf("the challenge is %q", authErr.Challenge)
	}
	return authErr.Status
}

func (w *fixture) wantStatus(what string, r *http.Request, want int) {
	w.Helper()
	if got := w.status(r); got != want {
		w.Errorf("%s: %d, want %d", what, got, want)
	}
}

func (w *fixture) validations() int {
	n := 0
	for _, asked := range w.Asked() {
		if strings.HasPrefix(asked, "GET ") {
			n++
		}
	}
	return n
}

func TestIdentity(t *testing.T) {
	w := newFixture(t, nil)
	id, err := w.Authenticate(request(w.Issue(authtest.Grant{User: "u", Project: "p", Roles: []string{"reader", "member"}}),
		"X-Roles", "admin", "X-User-Id", "root", "X-Project-Id", "other", "X-Identity-Status", "Confirmed", "Openstack-System-Scope", "all"))
	if err != nil {
		t.Fatal(err)
	}
	want := auth.Identity{
		User: "u", Project: "p", Roles: []string{"reader", "member"}, Method: "keystone",
		Attributes: []string{"user_domain_id=default", "project_domain_id=default"},
	}
	if diff := cmp.Diff(want, id, cmpopts.IgnoreFields(auth.Identity{}, "Expires", "limiter")); diff != "" {
		t.Errorf("identity, which the headers must not affect (-want +got):\n%s", diff)
	}
	id, err = w.Authenticate(request(w.Issue(authtest.Grant{User: "u", System: true, Roles: []string{"admin"}})))
	if err != nil || !id.System || id.Project != "" {
		t.Errorf("Authenticate() = %+v, %v; want system scope and no project", id, err)
	}
	id, err = w.Authenticate(request(w.Issue(authtest.Grant{User: "u", Domain: "d", Roles: []string{"admin"}})))
	if err != nil || id.Domain != "d" || id.System {
		t.Errorf("Authenticate() = %+v, %v; want domain d and no system scope", id, err)
	}
	r := request("")
	r.Header.Set("Authorization", "Bearer "+w.Issue(authtest.Grant{User: "u", Project: "p"}))
	w.wantStatus("a bearer token", r, 200)
	if asked := w.Asked(); asked[0] != "POST /v3/auth/tokens?nocatalog" || asked[1] != "GET /v3/auth/tokens?nocatalog" {
		t.Errorf("Keystone was asked %q", asked)
	}
}

// Keystone's is_admin_project is available to policy rules.
func TestAdminProject(t *testing.T) {
	for field, want := range map[string]string{"": "", `"is_admin_project": true,`: "", `"is_admin_project": false,`: "False"} {
		got, err := decodeToken([]byte(`{"token": {` + field + ` "user": {"id": "u"}, "expires_at": "2030-01-01T00:00:00.000000Z"}}`))
		if err != nil || got.identity.Attribute(auth.AdminProject) != want {
			t.Errorf("decodeToken() with %q = %+v, %v; want %s = %q", field, got, err, auth.AdminProject, want)
		}
	}
}

func TestForgedTokens(t *testing.T) {
	w := newFixture(t, nil)
	other := authtest.New(user, password, w.read)
	defer other.Close()
	for name, token := range map[string]string{
		"none": "", "noauth2's": "admin:admin", "another Keystone's": other.Issue(authtest.Grant{User: "u", Roles: []string{"admin"}}),
		"a giant": strings.Repeat("a", 60_000), "with a newline": "a\nb", "with a blank": "a b", "not ASCII": "tökén",
	} {
		w.wantStatus(name, request(token), 401)
	}
	// Malformed tokens are not sent to Keystone.
	if n := w.validations(); n != 2 {
		t.Errorf("Keystone was asked %d times: %q", n, w.Asked())
	}
}

func TestCacheAndRevocation(t *testing.T) {
	w := newFixture(t, nil)
	token := w.Issue(authtest.Grant{User: "u", Project: "p"})
	for range 3 {
		w.wantStatus("a valid token", request(token), 200)
	}
	if n := w.validations(); n != 1 {
		t.Errorf("asked %d times about one token", n)
	}
	w.Revoke(token)
	w.clock.advance(299 * time.Second)
	w.wantStatus("revoked, within the cache time", request(token), 200)
	w.clock.advance(time.Second)
	w.wantStatus("revoked, after the cache time", request(token), 401)
	if n := w.validations(); n != 2 {
		t.Errorf("asked %d times about two states", n)
	}
}

func TestNoCache(t *testing.T) {
	w := newFixture(t, func(c *Config) { c.TokenCacheTime = -1 })
	token := w.Issue(authtest.Grant{User: "u", Project: "p"})
	w.wantStatus("valid", request(token), 200)
	w.Revoke(token)
	w.wantStatus("revoked", request(token), 401)
}

// A cached token is rejected as soon as it expires.
func TestExpiry(t *testing.T) {
	w := newFixture(t, nil)
	token := w.Issue(authtest.Grant{User: "u", Project: "p", Expires: w.read().Add(time.Minute)})
	service := w.Issue(authtest.Grant{User: "nova", Project: "service", Roles: []string{"service"}})
	member := w.Issue(authtest.Grant{User: "m", Project: "p", Roles: []string{"member"}})
	w.wantStatus("valid", request(token), 200)
	w.clock.advance(time.Minute)
	w.wantStatus("expired in the cache", request(token), 401)
	w.wantStatus("expired, with a service's", request(token, auth.ServiceTokenHeader, service), 200)
	w.wantStatus("expired, with a member's", request(token, auth.ServiceTokenHeader, member), 401)
	w.wantStatus("expired, with itself", request(token, auth.ServiceTokenHeader, token), 401)
	w.wantStatus("expired, with a forged one", request(token, auth.ServiceTokenHeader, "forged"), 401)
	w.wantStatus("expired, alone again", request(token), 401)

	unseen := w.Issue(authtest.Grant{User: "v", Project: "p", Expires: w.read().Add(-time.Minute)})
	w.wantStatus("expired before it was seen", request(unseen), 401)
	w.wantStatus("the same with a service's", request(unseen, auth.ServiceTokenHeader, service), 200)
	w.wantStatus("the same alone again", request(unseen), 401)
	asked := strings.Join(w.Asked(), "\n")
	if !strings.Contains(asked, "GET /v3/auth/tokens?nocatalog&allow_expired=1") {
		t.Errorf("asked %s", asked)
	}
}

// Keystone's clock may be behind the node's.
func TestExpiredTokenThatKeystoneAccepts(t *testing.T) {
	w := newFixture(t, nil)
	token := w.Issue(authtest.Grant{User: "u", Expires: w.read().Add(time.Minute)})
	w.Authenticator.now = func() time.Time { return w.read().Add(time.Minute) }
	w.wantStatus("at its expiry", request(token), 401)
}

func TestServiceTokens(t *testing.T) {
	no, yes := false, true
	for _, required := range []*bool{nil, &no, &yes} {
		w := newFixture(t, func(c *Config) { c.ServiceTokenRolesRequired = required })
		token := w.Issue(authtest.Grant{User: "u", Project: "p"})
		service := w.Issue(authtest.Grant{User: "nova", Project: "service", Roles: []string{"service"}})
		member := w.Issue(authtest.Grant{User: "m", Project: "p", Roles: []string{"member"}})
		w.wantStatus("with a service's", request(token, auth.ServiceTokenHeader, service), 200)
		w.wantStatus("with a forged one", request(token, auth.ServiceTokenHeader, "forged"), 401)
		w.wantStatus("a service's alone", request("", auth.ServiceTokenHeader, service), 401)
		w.wantStatus("with a member's", request(token, auth.ServiceTokenHeader, member), map[bool]int{false: 200, true: 401}[required != &no])
		id, err := w.Authenticate(request(token, auth.ServiceTokenHeader, service))
		if err != nil {
			t.Fatal(err)
		}
		if id.User != "u" || len(id.Roles) != 0 {
			t.Errorf("got user %q with roles %q, want u without the service's roles", id.User, id.Roles)
		}
		if !id.HasAttribute(auth.ServiceRoles, "service") || id.Attribute(auth.ServiceUser) != "nova" {
			t.Errorf("got attributes %q, want the service user nova with the role service", id.Attributes)
		}
	}
}

// Only a valid token with one of the service roles lifts the expiry and the access rules of a user's token, even
// if other tokens are accepted as service tokens. The second round uses the cache.
func TestOnlyAValidServiceLiftsRestrictions(t *testing.T) {
	w := newFixture(t, func(c *Config) {
		c.ServiceTokenRoles, c.ServiceTokenRolesRequired = []string{"service", "planner"}, new(false)
	})
	past := w.read().Add(-time.Minute)
	planner := w.Issue(authtest.Grant{User: "planner", Roles: []string{"member", "planner"}})
	member := w.Issue(authtest.Grant{User: "m", Roles: []string{"member"}})
	formerService := w.Issue(authtest.Grant{User: "nova", Roles: []string{"service"}, Expires: past})
	for range 2 {
		for name, token := range map[string]string{
			"expired":              w.Issue(authtest.Grant{User: "u", Expires: past}),
			"restricted":           w.Issue(authtest.Grant{User: "u", AccessRules: []authtest.AccessRule{}}),
			"an expired service's": formerService,
		} {
			w.wantStatus(name+", with a service's", request(token, auth.ServiceTokenHeader, planner), 200)
			w.wantStatus(name+", with a member's", request(token, auth.ServiceTokenHeader, member), 401)
			w.wantStatus(name+", with an expired service's", request(token, auth.ServiceTokenHeader, formerService), 401)
			w.wantStatus(name+", alone", request(token), 401)
		}
	}
}

// Use does not prolong a token's time in the cache, and each token keeps its own user and expiry there.
func TestCacheKeepsTokensApart(t *testing.T) {
	w := newFixture(t, nil)
	grants := []authtest.Grant{{User: "ann", Expires: w.read().Add(time.Hour)}, {User: "bob", Expires: w.read().Add(2 * time.Hour)}}
	tokens := []string{w.Issue(grants[0]), w.Issue(grants[1])}
	for range 3 {
		for i, want := range grants {
			if id, err := w.Authenticate(request(tokens[i])); err != nil || id.User != want.User || !id.Expires.Equal(want.Expires) {
				t.Errorf("got %+v, %v; want %s until %v", id, err, want.User, want.Expires)
			}
		}
		w.Revoke(tokens[0])
		w.clock.advance(w.cacheTime / 3)
	}
	w.wantStatus("the revoked token", request(tokens[0]), 401)
	w.wantStatus("the other token", request(tokens[1]), 200)
}

func TestAccessRules(t *testing.T) {
	w := newFixture(t, nil)
	token := w.Issue(authtest.Grant{User: "u", Project: "p", AccessRules: []authtest.AccessRule{
		{Service: "placement", Method: "GET", Path: "/resource_providers"},
		{Service: "compute", Method: "GET", Path: "/traits"},
		{Service: "placement", Method: "PUT", Path: "/allocations/{id}"},
	}})
	service := w.Issue(authtest.Grant{User: "nova", Project: "service", Roles: []string{"service"}})
	member := w.Issue(authtest.Grant{User: "m", Project: "p", Roles: []string{"member"}})
	none := w.Issue(authtest.Grant{User: "u", Project: "p", AccessRules: []authtest.AccessRule{}})
	for _, c := range []struct {
		token, method, path, service string
		want                         int
	}{
		{token, "GET", "/resource_providers", "", 200},
		{token, "POST", "/resource_providers", "", 401},
		{token, "HEAD", "/resource_providers", "", 401},
		{token, "GET", "/resource_providers/x", "", 401},
		{token, "GET", "/traits", "", 401},
		{token, "PUT", "/allocations/x", "", 200},
		{token, "PUT", "/allocations/x%2Fy", "", 401},
		{token, "GET", "/traits", service, 200},
		{token, "GET", "/traits", member, 401},
		{none, "GET", "/resource_providers", "", 401},
	} {
		r := httptest.NewRequest(c.method, c.path, nil)
		r.Header.Set(auth.TokenHeader, c.token)
		if c.service != "" {
			r.Header.Set(auth.ServiceTokenHeader, c.service)
		}
		w.wantStatus(c.method+" "+c.path, r, c.want)
	}
}

func TestKeystoneUnavailable(t *testing.T) {
	w := newFixture(t, nil)
	known, unknown := w.Issue(authtest.Grant{User: "u", Project: "p"}), w.Issue(authtest.Grant{User: "v", Project: "p"})
	short := w.Issue(authtest.Grant{User: "w", Project: "p", Expires: w.read().Add(10 * time.Second)})
	w.wantStatus("known", request(known), 200)
	w.wantStatus("short", request(short), 200)
	w.Before(func(rw http.ResponseWriter, _ *http.Request) bool {
		rw.WriteHeader(http.StatusBadGateway)
		return true
	})
	w.wantStatus("known, without Keystone", request(known), 200)
	w.wantStatus("unknown, without Keystone", request(unknown), 503)
	w.wantStatus("forged, without Keystone", request("forged"), 503)
	w.clock.advance(10 * time.Second)
	w.wantStatus("expired, without Keystone", request(short), 401)
	w.clock.advance(300 * time.Second)
	w.wantStatus("known, after the cache time", request(known), 503)
	w.Before(nil)
	w.wantStatus("unknown, once Keystone is back", request(unknown), 200)
	w.wantStatus("known, once Keystone is back", request(known), 200)
	if text := w.log.String(); strings.Count(text, "cannot validate tokens") != 1 || strings.Count(text, "again") != 1 {
		t.Errorf("logged %s", text)
	}
}

// Clients are unaffected by a dropped connection or a load balancer's 503, and a token that Keystone
// does not know yet works as soon as it does.
func TestTransientKeystoneFailures(t *testing.T) {
	for _, method := range []string{"POST", "GET"} {
		for name, fail := range map[string]func(http.ResponseWriter){
			"a cut connection": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
			"a balancer's 503": func(rw http.ResponseWriter) { rw.WriteHeader(http.StatusServiceUnavailable) },
		} {
			w := newFixture(t, nil)
			var left atomic.Int64
			left.Store(maxAttempts - 1)
			w.Before(func(rw http.ResponseWriter, r *http.Request) bool {
				if r.Method != method || left.Add(-1) < 0 {
					return false
				}
				fail(rw)
				return true
			})
			w.wantStatus(name+" of a "+method, request(w.Issue(authtest.Grant{User: "u"})), 200)
		}
	}
	w := newFixture(t, nil)
	w.attempts = auth.NewAttempts(0.001, 1)
	token := w.Issue(authtest.Grant{User: "u"})
	w.Before(func(rw http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			rw.WriteHeader(http.StatusNotFound)
		}
		return r.Method == http.MethodGet
	})
	w.wantStatus("a token that Keystone does not know yet", request(token), 401)
	w.Before(nil)
	request := request(token)
	request.RemoteAddr = "192.0.2.9:1"
	w.wantStatus("the same, a moment later", request, 200)
	// Keystone restarts: logins fail, and then succeed without a backoff.
	w.EndSessions()
	w.Before(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	other := w.Issue(authtest.Grant{User: "u"})
	request.Header.Set(auth.TokenHeader, other)
	for range 5 {
		w.wantStatus("while Keystone is away", request, 503)
	}
	w.Before(nil)
	w.wantStatus("once it is back", request, 200)
}

// Retrying a revoked or expired token does not count as guessing.
func TestExpiredAndRevokedTokensAreNotRateLimited(t *testing.T) {
	w := newFixture(t, nil)
	w.attempts = auth.NewAttempts(0.001, 1)
	revoked := w.Issue(authtest.Grant{User: "u"})
	expired := w.Issue(authtest.Grant{User: "u", Expires: w.read().Add(time.Minute)})
	w.wantStatus("valid", request(revoked), 200)
	w.wantStatus("valid", request(expired), 200)
	w.Revoke(revoked)
	w.clock.advance(time.Duration(w.config.TokenCacheTime+1) * time.Second)
	for range 5 {
		w.wantStatus("revoked", request(revoked), 401)
		w.wantStatus("expired", request(expired), 401)
	}
	w.wantStatus("another from the same address", request(w.Issue(authtest.Grant{User: "v"})), 200)
}

// The node logs in again when its own token is rejected, and backs off exponentially if that keeps
// happening.
func TestNodeLoginAndBackoff(t *testing.T) {
	w := newFixture(t, nil)
	issue := func() string { return w.Issue(authtest.Grant{User: "u", Project: "p"}) }
	logins := func() (n int) {
		for _, asked := range w.Asked() {
			if strings.HasPrefix(asked, "POST ") {
				n++
			}
		}
		return n
	}
	w.wantStatus("first", request(issue()), 200)
	w.wantStatus("second", request(issue()), 200)
	if n := logins(); n != 1 {
		t.Errorf("%d logins", n)
	}
	w.EndSessions()
	w.wantStatus("after the node's token was rejected", request(issue()), 200)
	w.clock.advance(time.Hour - 10*time.Second)
	w.wantStatus("before the node's token ends", request(issue()), 200)
	if n := logins(); n != 3 {
		t.Errorf("%d logins, want 3", n)
	}
	// Keystone rejects every token: expect one more login, then a backoff.
	w.Before(func(rw http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			rw.WriteHeader(http.StatusUnauthorized)
			return true
		}
		return false
	})
	for range 5 {
		w.wantStatus("while every token is rejected", request(issue()), 503)
	}
	if n := logins(); n != 4 {
		t.Errorf("%d logins, want 4", n)
	}
	w.clock.advance(minLoginBackoff)
	for range 5 {
		w.wantStatus("after the pause", request(issue()), 503)
	}
	if n := logins(); n != 5 {
		t.Errorf("%d logins, want 5", n)
	}
	w.clock.advance(minLoginBackoff)
	w.wantStatus("the pause has doubled", request(issue()), 503)
	if n := logins(); n != 5 {
		t.Errorf("%d logins, want 5", n)
	}
	w.Before(nil)
	w.clock.advance(minLoginBackoff)
	w.wantStatus("once it is over", request(issue()), 200)
}

func TestWrongPassword(t *testing.T) {
	w := newFixture(t, func(c *Config) { c.Password = "wr0ng-one" })
	w.wantStatus("any token", request(w.Issue(authtest.Grant{User: "u"})), 503)
	if text := w.log.String(); !strings.Contains(text, "log in") || strings.Contains(text, "wr0ng-one") {
		t.Errorf("logged %s", text)
	}
}

// Credentials are never sent to the target of a redirect.
func TestRedirectsAreNotFollowed(t *testing.T) {
	var got atomic.Int64
	redirectTarget := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { got.Add(1) }))
	defer redirectTarget.Close()
	for _, method := range []string{"POST", "GET"} {
		w := newFixture(t, nil)
		w.Before(func(rw http.ResponseWriter, r *http.Request) bool {
			if r.Method == method {
				http.Redirect(rw, r, redirectTarget.URL, http.StatusTemporaryRedirect)
			}
			return r.Method == method
		})
		w.wantStatus("redirected "+method, request(w.Issue(authtest.Grant{User: "u"})), 503)
	}
	if got.Load() != 0 {
		t.Error("a redirect was followed")
	}
}

// A flood of invalid tokens does not fill the cache or evict valid tokens.
func TestManyBadTokens(t *testing.T) {
	w := newFixture(t, nil)
	good := w.Issue(authtest.Grant{User: "u", Project: "p"})
	w.wantStatus("good", request(good), 200)
	before := w.validations()
	for i := range 200 {
		w.wantStatus("bad", request(fmt.Sprintf("bad-%d", i)), 401)
	}
	if w.cache.Len() != 1 {
		t.Errorf("%d good tokens are kept", w.cache.Len())
	}
	w.wantStatus("good, afterwards", request(good), 200)
	if n := w.validations() - before; n != 200 {
		t.Errorf("asked %d times about 200 tokens", n)
	}
}

// Too many failed attempts from one address get 429, but cached tokens keep working.
func TestAttempts(t *testing.T) {
	w := newFixture(t, nil)
	w.attempts = auth.NewAttempts(0.001, 5)
	good := w.Issue(authtest.Grant{User: "u"})
	w.wantStatus("good", request(good), 200)
	for i := range 5 {
		w.wantStatus("bad", request(fmt.Sprintf("bad-%d", i)), 401)
	}
	w.wantStatus("one too many", request("bad-6"), 429)
	w.wantStatus("good, from the same address", request(good), 200)
	w.clock.advance(time.Duration(w.config.TokenCacheTime+1) * time.Second)
	w.wantStatus("good, once it has to be asked about again", request(good), 200)
	w.Revoke(good)
	w.clock.advance(time.Duration(w.config.TokenCacheTime+1) * time.Second)
	w.wantStatus("revoked, from the same address", request(good), 401)
	w.wantStatus("and again", request(good), 401)
	elsewhere := request(w.Issue(authtest.Grant{User: "v"}))
	elsewhere.RemoteAddr = "192.0.2.77:1"
	w.wantStatus("from elsewhere", elsewhere, 200)
}

func TestMalformedResponses(t *testing.T) {
	for name, body := range map[string]string{
		"no JSON": "<html>", "nothing": "{}", "no user": `{"token": {"expires_at": "2100-01-01T00:00:00Z"}}`,
		"no end": `{"token": {"user": {"id": "u"}}}`, "giant": `{"x": "` + strings.Repeat("x", maxResponseBytes) + `"}`,
	} {
		w := newFixture(t, nil)
		w.Before(func(rw http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodGet {
				_, _ = rw.Write([]byte(body))
			}
			return r.Method == http.MethodGet
		})
		w.wantStatus(name, request(w.Issue(authtest.Grant{User: "u"})), 503)
	}
}

// Neither passwords nor tokens appear in the log or in errors.
func TestSecretsAreNotLogged(t *testing.T) {
	w := newFixture(t, nil)
	token := w.Issue(authtest.Grant{User: "u"})
	texts := func() string {
		s := w.log.String()
		for _, r := range []*http.Request{request(token), request("forged-t0ken"), request(token, auth.ServiceTokenHeader, "f0rged-service")} {
			if _, err := w.Authenticate(r); err != nil {
				s += err.Error()
			}
		}
		return s + fmt.Sprintf("%v %+v %#v %s", w.config, w.config, w.config, w.config.Password)
	}
	all := texts()
	for _, status := range []int{401, 403, 500, 302, 200} {
		w.clock.advance(time.Hour)
		w.Before(func(rw http.ResponseWriter, r *http.Request) bool {
			rw.WriteHeader(status)
			_, _ = rw.Write([]byte(r.Header.Get("X-Subject-Token")))
			return true
		})
		all += texts()
	}
	w.Keystone.Close()
	w.clock.advance(time.Hour)
	all += texts() + w.log.String()
	for _, secret := range []string{password, token, "forged-t0ken", "f0rged-service", "gAAAA"} {
		if strings.Contains(all, secret) {
			t.Errorf("%q is told: %s", secret, all)
		}
	}
	if !strings.Contains(all, "cannot validate tokens") {
		t.Errorf("nothing was logged: %s", all)
	}
}
