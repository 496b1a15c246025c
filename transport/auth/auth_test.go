package auth

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/internal/usertoken"
)

func request(headers ...string) *http.Request {
	r := httptest.NewRequest("GET", "/", nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	return r
}

func TestNoAuth(t *testing.T) {
	for _, c := range []struct {
		headers []string
		want    string
	}{
		{[]string{"X-Auth-Token", "jane:demo"}, "jane demo [] false"},
		{[]string{"X-Auth-Token", "jane"}, "jane jane [] false"},
		{[]string{"X-Auth-Token", "admin"}, "admin admin [admin] false"},
		{[]string{"X-Auth-Token", "admin", "X-Roles", ""}, "admin admin [] false"},
		{[]string{"X-Auth-Token", "jane", "X-Roles", "a, b", "X-Project-Id", "p"}, "jane p [a b] false"},
		{[]string{"X-Auth-Token", "admin", "Openstack-System-Scope", "all"}, "admin  [admin] true"},
	} {
		id, err := NoAuth{}.Authenticate(request(c.headers...))
		if got := fmt.Sprint(id.User, " ", id.Project, " ", id.Roles, " ", id.System); err != nil || got != c.want {
			t.Errorf("%q: %s %v, want %s", c.headers, got, err, c.want)
		}
	}
	id, err := NoAuth{}.Authenticate(request("X-Auth-Token", "jane", "X-User-Domain-Id", "d1", "X-Service-Roles", "a, b", "X-Service-Roles", "c",
		"X-Is-Admin-Project", "no", "X-Domain-Id", "d2"))
	if got := fmt.Sprint(id.Attributes, id.Domain); err != nil || got != "[user_domain_id=d1 service_roles=a service_roles=b service_roles=c is_admin_project=False]d2" {
		t.Errorf("attributes and domain = %s, %v; want user domain d1, service roles a, b and c, no admin project, and domain d2", got, err)
	}
	if _, err := (NoAuth{}).Authenticate(request()); err == nil {
		t.Error("a request without a token was accepted")
	}
	if id, err := (NoAuth{Missing: Admin()}).Authenticate(request()); err != nil || !id.HasRole("admin") {
		t.Errorf("Authenticate() without a token = %+v, %v; want the role admin", id, err)
	}
}

// A stored user's token must not become a name, because the audit records names.
func TestNoAuthIgnoresStoredToken(t *testing.T) {
	token := usertoken.New()
	line, err := login.Login{Endpoints: []string{"https://127.0.0.1:8778"}, User: "ann", Token: token}.Line()
	if err != nil {
		t.Fatal(err)
	}
	for _, header := range []string{token, token + ":lab", "ann:" + token, line, `"` + line + `"`, token[:len(token)-1], token + "a"} {
		r := request("X-Auth-Token", header)
		id, err := NoAuth{Missing: Admin()}.Authenticate(r)
		if want := *Admin(); err != nil || !reflect.DeepEqual(id, want) {
			t.Errorf("%s, with Missing: got %+v, %v; want %+v", header, id, err, want)
		}
		_, got := NoAuth{}.Authenticate(r)
		_, want := NoAuth{}.Authenticate(request())
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s, without Missing: got the error %v, want %v", header, got, want)
		}
	}
}

func TestToken(t *testing.T) {
	for want, headers := range map[string][]string{
		"a": {"X-Auth-Token", "a", "Authorization", "Bearer b"}, "b": {"Authorization", "bearer b"},
		"": {"Authorization", "Basic b"}, "c": {"X-Auth-Token", " c "},
	} {
		if got := Token(request(headers...)); got != want {
			t.Errorf("%q: %q, want %q", headers, got, want)
		}
	}
	for token, want := range map[string]bool{
		"gAAAAA-_=": true, "": false, "a b": false, "a\x00": false, "ä": false,
		strings.Repeat("a", maxTokenBytes): true, strings.Repeat("a", maxTokenBytes+1): false,
	} {
		if Plausible(token) != want {
			t.Errorf("%.20q: want %v", token, want)
		}
	}
}

func TestDigests(t *testing.T) {
	a, b := NewDigester(), NewDigester()
	if one, again := a.Of("x"), a.Of("x"); one != again || one == a.Of("y") || one == b.Of("x") {
		t.Error("digests must be stable, and differ between tokens and between keys")
	}
}

func requestFrom(addr string) *http.Request {
	r := request()
	r.RemoteAddr = addr
	return r
}

func TestAttempts(t *testing.T) {
	a := NewAttempts(1, 2)
	at := time.Unix(0, 0)
	a.now = func() time.Time { return at }
	for i := range 2 {
		if err := a.Begin(requestFrom("192.0.2.1:1")); err != nil {
			t.Error(err)
		}
		a.Failed(requestFrom("192.0.2.1:2"), fmt.Sprint(i))
	}
	var authErr *Error
	if err := a.Begin(requestFrom("192.0.2.1:3")); !errors.As(err, &authErr) || authErr.Status != 429 || Seconds(authErr.RetryAfter) != "1" {
		t.Errorf("Begin() after too many failures = %v; want 429 with a retry after 1 second", err)
	}
	if err := a.Begin(requestFrom("[::ffff:192.0.2.1]:3")); err == nil {
		t.Error("an IPv4-mapped address was counted separately")
	}
	if err := a.Begin(requestFrom("192.0.2.2:1")); err != nil {
		t.Error(err)
	}
	at = at.Add(time.Second)
	if err := a.Begin(requestFrom("192.0.2.1:1")); err != nil {
		t.Errorf("a second later: %v", err)
	}
	for i := range maxRemotes + 100 {
		a.Failed(requestFrom(fmt.Sprintf("10.%d.%d.%d:1", i>>16, i>>8&255, i&255)), "x")
	}
	if n := a.remotes.Len(); n > maxRemotes {
		t.Errorf("%d addresses are remembered", n)
	}
	var unlimited *Attempts
	unlimited.Failed(request(), "x")
	if unlimited.Begin(request()) != nil {
		t.Error("a nil Attempts rejected a request")
	}
}

// Hosts in one IPv6 network do not lock each other out, but a host that rotates through the network's
// addresses is still limited.
func TestAttemptsWithIPv6(t *testing.T) {
	a := NewAttempts(1, 2)
	at := time.Unix(0, 0)
	a.now = func() time.Time { return at }
	for i := range 3 {
		a.Failed(requestFrom("[2001:db8::1]:1"), fmt.Sprint(i))
	}
	if a.Begin(requestFrom("[2001:db8::1]:1")) == nil {
		t.Error("an address over its limit was not rejected")
	}
	if err := a.Begin(requestFrom("[2001:db8::2]:1")); err != nil {
		t.Errorf("its neighbour: %v", err)
	}
	for i := range 2 * networkFactor {
		a.Failed(requestFrom(fmt.Sprintf("[2001:db8::1:%x]:1", i)), fmt.Sprint("n", i))
	}
	if a.Begin(requestFrom("[2001:db8::ffff]:1")) == nil {
		t.Error("a network that rotates its addresses was not rejected")
	}
	if err := a.Begin(requestFrom("[2001:db8:0:1::1]:1")); err != nil {
		t.Errorf("another network: %v", err)
	}
}

// A client that repeats one bad token is not guessing, so it does not lock out other clients at its
// address.
func TestRepeatedBadTokenCountsOnce(t *testing.T) {
	a := NewAttempts(0.001, 5)
	lines := 0
	for range 100 {
		for _, token := range []string{"old", "older", ""} {
			if a.Failed(requestFrom("192.0.2.1:1"), token) {
				lines++
			}
		}
	}
	if lines != 3 {
		t.Errorf("three tokens caused %d log lines, want 3", lines)
	}
	if err := a.Begin(requestFrom("192.0.2.1:1")); err != nil {
		t.Error(err)
	}
	for i := range 3 {
		a.Failed(requestFrom("192.0.2.1:1"), fmt.Sprint("guess", i))
	}
	if a.Begin(requestFrom("192.0.2.1:1")) == nil {
		t.Error("three more bad tokens did not reach the limit")
	}
}

func TestLimited(t *testing.T) {
	l, err := NewLimited(NoAuth{}, 2, 3)
	if err != nil {
		t.Fatal(err)
	}
	at := time.Unix(0, 0)
	l.now = func() time.Time { return at }
	authenticate := func(token string) error {
		_, err := l.Authenticate(request(TokenHeader, token))
		return err
	}
	for range 3 {
		if err := authenticate("jane:demo"); err != nil {
			t.Error(err)
		}
	}
	var authErr *Error
	if err := authenticate("jane:demo"); !errors.As(err, &authErr) || authErr.Status != 429 || authErr.RetryAfter != 500*time.Millisecond {
		t.Errorf("the request over the limit = %v; want 429 with a retry after 500ms", err)
	}
	if authenticate("jane:other") != nil || authenticate("john:demo") != nil {
		t.Error("other principals were rate-limited")
	}
	at = at.Add(500 * time.Millisecond)
	if authenticate("jane:demo") != nil || authenticate("jane:demo") == nil {
		t.Error("half a second is good for one request")
	}
	if err := authenticate(""); !errors.As(err, &authErr) || authErr.Status != 401 {
		t.Errorf("a request without a token = %v; want 401", err)
	}
	for i := range maxPrincipals + 100 {
		if err := authenticate(fmt.Sprint("u", i)); err != nil {
			t.Fatal(err)
		}
	}
	if n := l.requests.principals.Len(); n > maxPrincipals {
		t.Errorf("%d principals are remembered", n)
	}
}

// A principal's polling does not use up its renewal budget, and renewals are limited too.
func TestRenewalsHaveTheirOwnBudget(t *testing.T) {
	l, err := NewLimited(NoAuth{}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	l.now = func() time.Time { return time.Unix(0, 0) }
	allowed := func(token, method, path string) (n int) {
		r := request(TokenHeader, token)
		r.Method, r.URL.Path = method, path
		for range 3 * RenewalsPerSecond {
			if _, err := l.Authenticate(r); err == nil {
				n++
			}
		}
		return n
	}
	got := [...]int{
		allowed("eva:ml", "GET", "/v1/holds"), allowed("eva:ml", "POST", "/v1/holds/renew"),
		allowed("bob:ml", "POST", "/v1/holds/renew"), allowed("bob:ml", "GET", "/v1/holds/renew"),
	}
	if want := [...]int{1, 2 * RenewalsPerSecond, 2 * RenewalsPerSecond, 1}; got != want {
		t.Errorf("%v requests were allowed, want %v", got, want)
	}
}
