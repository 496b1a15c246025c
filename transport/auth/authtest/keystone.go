package authtest

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"
)

// Grant describes the identity and lifetime of a token.
type Grant struct {
	User, Project, Domain string // IDs
	System                bool
	Roles                 []string
	// Expires is the token's expiry time. The default is one hour after it is issued.
	Expires time.Time
	// AccessRules, if not nil, makes the token an application credential restricted by these rules.
	AccessRules []AccessRule
}

// AccessRule is one rule of an application credential.
type AccessRule struct {
	Service string `json:"service"`
	Method  string `json:"method"`
	Path    string `json:"path"`
}

// Keystone is the fake server. It is safe for concurrent use.
type Keystone struct {
	// URL is the auth_url.
	URL string

	server *httptest.Server
	now    func() time.Time

	mu            sync.Mutex
	passwords     map[string]string // by name of service user
	grants        map[string]Grant
	serviceTokens map[string]time.Time // expiry time of each service token
	before        func(http.ResponseWriter, *http.Request) bool
	requests      []string
}

// New starts a Keystone with one service user. If now is nil, it uses time.Now. Call Close when done.
func New(user, password string, now func() time.Time) *Keystone {
	if now == nil {
		now = time.Now
	}
	k := &Keystone{now: now, passwords: map[string]string{user: password}, grants: map[string]Grant{}, serviceTokens: map[string]time.Time{}}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v3/auth/tokens", k.logIn)
	mux.HandleFunc("GET /v3/auth/tokens", k.validate)
	k.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		k.mu.Lock()
		before := k.before
		k.requests = append(k.requests, r.Method+" "+r.URL.RequestURI())
		k.mu.Unlock()
		if before == nil || !before(w, r) {
			mux.ServeHTTP(w, r)
		}
	}))
	k.URL = k.server.URL
	return k
}

// Close shuts down the server.
func (k *Keystone) Close() { k.server.Close() }

// Before installs a hook that runs before each request. If f returns true, it has written the response
// and normal handling is skipped. A nil f removes the hook.
func (k *Keystone) Before(f func(http.ResponseWriter, *http.Request) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.before = f
}

// Asked returns the method, path and query of each request received so far.
func (k *Keystone) Asked() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return append([]string(nil), k.requests...)
}

// Issue returns a new token for g.
func (k *Keystone) Issue(g Grant) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if g.Expires.IsZero() {
		g.Expires = k.now().Add(time.Hour)
	}
	token := "gAAAA-" + rand.Text()
	k.grants[token] = g
	return token
}

// Revoke invalidates a token.
func (k *Keystone) Revoke(token string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.grants, token)
}

// EndSessions invalidates the tokens of all service users.
func (k *Keystone) EndSessions() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.serviceTokens)
}

func (k *Keystone) logIn(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Auth struct {
			Identity struct {
				Password struct {
					User struct{ Name, Password string }
				}
			}
		}
	}
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&body) != nil {
		http.Error(w, "{}", http.StatusBadRequest)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	user := body.Auth.Identity.Password.User
	if want, ok := k.passwords[user.Name]; !ok || want != user.Password {
		http.Error(w, "{}", http.StatusUnauthorized)
		return
	}
	token := "gAAAA-own-" + rand.Text()
	expires := k.now().Add(time.Hour)
	k.serviceTokens[token] = expires
	w.Header().Set("X-Subject-Token", token)
	w.WriteHeader(http.StatusCreated)
	k.writeToken(w, Grant{User: user.Name, Project: "service", Roles: []string{"service"}, Expires: expires})
}

func (k *Keystone) validate(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if expires, ok := k.serviceTokens[r.Header.Get("X-Auth-Token")]; !ok || !k.now().Before(expires) {
		http.Error(w, "{}", http.StatusUnauthorized)
		return
	}
	g, ok := k.grants[r.Header.Get("X-Subject-Token")]
	expired := ok && !k.now().Before(g.Expires) && r.URL.Query().Get("allow_expired") != "1"
	rulesUnsupported := g.AccessRules != nil && r.Header.Get("Openstack-Identity-Access-Rules") == ""
	if !ok || expired || rulesUnsupported {
		http.Error(w, "{}", http.StatusNotFound)
		return
	}
	k.writeToken(w, g)
}

func (k *Keystone) writeToken(w http.ResponseWriter, g Grant) {
	type object map[string]any
	token := object{
		"expires_at": g.Expires.UTC().Format("2006-01-02T15:04:05.000000Z"),
		"user":       object{"id": g.User, "name": g.User, "domain": object{"id": "default", "name": "Default"}},
		"methods":    []string{"password"}, "audit_ids": []string{"x"},
	}
	roles := []object{}
	for _, name := range g.Roles {
		roles = append(roles, object{"id": "id-of-" + name, "name": name})
	}
	token["roles"] = roles
	switch {
	case g.System:
		token["system"] = object{"all": true}
	case g.Domain != "":
		token["domain"] = object{"id": g.Domain}
	case g.Project != "":
		token["project"] = object{"id": g.Project, "domain": object{"id": "default"}}
	}
	if g.AccessRules != nil {
		token["application_credential"] = object{"id": "ac", "access_rules": g.AccessRules}
	}
	_ = json.NewEncoder(w).Encode(object{"token": token}) // fails only if the client has disconnected
}
