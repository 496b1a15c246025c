package migrate_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
)

// Objects that change during a read are read again until the source is stable.
func TestSourceIsReadUntilStable(t *testing.T) {
	from := clienttest.New(t)
	populate(t, from.URL, 9)
	var once sync.Once
	from.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		// While the last consumer is read, delete a consumer (which changes no
		// generation), add one, and rename a provider.
		if r.Method == http.MethodGet && r.URL.Path == "/allocations/"+uuidOf(instances, 8) {
			once.Do(func() {
				call(t, from.URL, "1.39", "DELETE", "/allocations/"+uuidOf(instances, 0), nil)
				claim(t, from.URL, 20)
				call(t, from.URL, "1.39", "PUT", "/resource_providers/"+uuidOf(nodes, 1),
					object{"name": "renamed", "parent_provider_uuid": uuidOf(hosts, 1)})
			})
		}
		store.ServeHTTP(w, r)
	})
	have := readSource(t, from.URL)
	from.Always(nil)
	want, _ := readCluster(t, connect(t, from.URL))
	wantEqual(t, want, have, migrate.CompareOptions{Usages: true, Generations: true})
}

func TestSourceNeverStable(t *testing.T) {
	from := clienttest.New(t)
	populate(t, from.URL, 4)
	var next atomic.Int64
	next.Store(52) // avoids the overcommitted provider
	from.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Path == "/resource_providers/"+uuidOf(pools, 0)+"/allocations" {
			claim(t, from.URL, int(next.Add(3)))
		}
		store.ServeHTTP(w, r)
	})
	s, err := migrate.OpenSource(context.Background(), migrate.SourceConfig{URL: from.URL, Auth: migrate.StaticToken("admin")})
	if err != nil {
		t.Fatal(err)
	}
	read, err := s.Read(context.Background())
	if err != nil || !strings.Contains(read.Unsettled, "consumer") || read.Passes < 3 {
		t.Errorf("%d passes, unsettled %q, error %v", read.Passes, read.Unsettled, err)
	}
	// The unsettled contents can still be imported.
	runImport(t, read.Contents, clienttest.New(t), migrate.PlanOptions{})
}

// Transient failures are retried. Others are reported with the service's message.
func TestSourceFails(t *testing.T) {
	from := clienttest.New(t)
	populate(t, from.URL, 2)
	var failures atomic.Int64
	failures.Store(1)
	from.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/traits" && failures.Add(-1) >= 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		store.ServeHTTP(w, r)
	})
	readSource(t, from.URL)
	from.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/usages") {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, `{"errors":[{"detail":"Policy does not\nallow it"}]}`)
			return
		}
		store.ServeHTTP(w, r)
	})
	s, err := migrate.OpenSource(context.Background(), migrate.SourceConfig{URL: from.URL + "/", Auth: migrate.StaticToken("admin")})
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Read(context.Background())
	wantPart(t, err, "403 Forbidden: Policy does not allow it")
	for url, part := range map[string]string{
		"ftp://x": "is not a URL", "http://user:secret@host": "is not a URL", "http://": "is not a URL", "": "URL is required",
	} {
		_, err := migrate.OpenSource(context.Background(), migrate.SourceConfig{URL: url, Auth: migrate.StaticToken("admin")})
		wantPart(t, err, part)
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("a secret in %q", err)
		}
	}
}

// A service that predates consumer types works, and an even older one is rejected.
func TestSourceIsOlder(t *testing.T) {
	from := clienttest.New(t)
	populate(t, from.URL, 4)
	var newest atomic.Value
	newest.Store("1.36")
	from.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			_, _ = fmt.Fprintf(w, `{"versions":[{"min_version":"1.0","max_version":%q,"id":"v1.0"}]}`, newest.Load())
			return
		}
		if have := r.Header.Get("OpenStack-API-Version"); have != "placement 1.36" {
			t.Errorf("%s at version %q", r.URL, have)
		}
		store.ServeHTTP(w, r)
	})
	for _, c := range readSource(t, from.URL).Consumers {
		if c.Type != "" || c.Project == "" {
			t.Errorf("got consumer %+v, want a project and no type", c)
		}
	}
	for version, part := range map[string]string{"1.27": "only up to 1.27", "2.1": "is not of the form 1.N", "": "is not of the form 1.N"} {
		newest.Store(version)
		_, err := migrate.OpenSource(context.Background(), migrate.SourceConfig{URL: from.URL, Auth: migrate.StaticToken("admin")})
		wantPart(t, err, part)
	}
}

// keystone starts a fake Keystone that issues numbered tokens.
func keystone(t *testing.T, source func() string, check func(body map[string]any)) *httptest.Server {
	t.Helper()
	var issued atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body map[string]any
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil || r.URL.Path != "/identity/v3/auth/tokens" {
			t.Errorf("Keystone got %s %s (decoding: %v), want JSON at /identity/v3/auth/tokens", r.Method, r.URL, err)
		}
		check(body)
		if strings.Contains(fmt.Sprint(body), "wrong") {
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, `{"error":{"message":"The request you have made requires authentication."}}`)
			return
		}
		w.Header().Set("X-Subject-Token", fmt.Sprintf("token-%d", issued.Add(1)))
		w.WriteHeader(http.StatusCreated)
		_, _ = fmt.Fprintf(w, `{"token":{"catalog":[{"type":"compute","endpoints":[{"interface":"public","region":"one","url":"http://x"}]},
			{"type":"placement","endpoints":[{"interface":"admin","region":"one","url":"http://y"},
			{"interface":"public","region":"two","url":"http://z"},{"interface":"public","region":"one","url":%q}]}]}}`, source()+"/placement")
	}))
	t.Cleanup(s.Close)
	return s
}

func TestKeystone(t *testing.T) {
	from := clienttest.New(t)
	populate(t, from.URL, 4)
	var uses atomic.Int64
	tokens := make(chan string, 1000) // the tokens used
	mux := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case tokens <- r.Header.Get("X-Auth-Token"):
		case <-r.Context().Done():
		}
		if uses.Add(1) == 20 { // the token expires
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		r2, _ := http.NewRequestWithContext(r.Context(), r.Method, from.URL+strings.TrimPrefix(r.URL.String(), "/placement"), r.Body)
		r2.Header = r.Header.Clone()
		r2.Header.Set("X-Auth-Token", "admin")
		resp, err := http.DefaultClient.Do(r2)
		if err != nil {
			t.Error(err)
			return
		}
		defer resp.Body.Close()
		w.WriteHeader(resp.StatusCode)
		_, _ = io.Copy(w, resp.Body)
	}))
	defer mux.Close()
	var body string
	k := keystone(t, func() string { return mux.URL }, func(b map[string]any) { text, _ := json.Marshal(b); body = string(text) })
	env := map[string]string{
		"OS_AUTH_URL": k.URL + "/identity/", "OS_USERNAME": "nova", "OS_PASSWORD": "söcret", "OS_PROJECT_NAME": "service",
		"OS_USER_DOMAIN_NAME": "Default", "OS_PROJECT_DOMAIN_ID": "default", "OS_REGION_NAME": "one",
	}
	open := func() (*migrate.Source, error) {
		auth, err := openstack.Find(func(name string) string { return env[name] }, "")
		if err != nil {
			return nil, err
		}
		return migrate.OpenSource(context.Background(), migrate.SourceConfig{Auth: auth, Concurrency: 1})
	}
	s, err := open()
	if err != nil {
		t.Fatal(err)
	}
	if s.URL() != mux.URL+"/placement" {
		t.Errorf("the endpoint is %s", s.URL())
	}
	if want := `{"auth":{"identity":{"methods":["password"],"password":{"user":{"domain":{"name":"Default"},"name":"nova","password":"söcret"}}},` +
		`"scope":{"project":{"domain":{"id":"default"},"name":"service"}}}}`; body != want {
		t.Errorf("asked Keystone with\n%s\nwant\n%s", body, want)
	}
	read, err := s.Read(context.Background())
	if err != nil || len(read.Contents.Consumers) != 4 {
		t.Fatalf("%v, error %v", read.Contents, err)
	}
	seen := map[string]bool{}
	for len(tokens) > 0 {
		seen[<-tokens] = true
	}
	if len(seen) != 2 || !seen["token-1"] || !seen["token-2"] {
		t.Errorf("tokens used: %v", seen)
	}
	for _, c := range []struct{ name, value, part string }{
		{"OS_PASSWORD", "wrong söcret", "401 Unauthorized: The request you have made requires authentication."},
		{"OS_PASSWORD", "", "OS_PASSWORD is needed"},
		{"OS_USERNAME", "", "OS_USERNAME or OS_USER_ID is needed"},
		{"OS_REGION_NAME", "three", "has no public endpoint of type placement in region three"},
		{"OS_INTERFACE", "internal", "has no internal endpoint"},
		{"OS_AUTH_URL", "keystone", "OS_AUTH_URL must have the form"},
		{"OS_APPLICATION_CREDENTIAL_ID", "x", "OS_APPLICATION_CREDENTIAL_SECRET is needed"},
	} {
		old, had := env[c.name]
		env[c.name] = c.value
		_, err := open()
		wantPart(t, err, c.part)
		if err != nil && strings.Contains(err.Error(), "söcret") {
			t.Errorf("the password is in %q", err)
		}
		if env[c.name] = old; !had {
			delete(env, c.name)
		}
	}
	env["OS_APPLICATION_CREDENTIAL_ID"], env["OS_APPLICATION_CREDENTIAL_SECRET"] = "id", "pw"
	if _, err := open(); errors.Is(err, context.Canceled) || !strings.Contains(body, `"application_credential":{"id":"id","secret":"pw"}`) || strings.Contains(body, "scope") {
		t.Errorf("asked Keystone with %s, error %v", body, err)
	}
}

// A database may have allocations without a consumer record, or one consumer under
// two spellings. Both are reported with their providers before anything is written.
func TestSourceWithInconsistentConsumers(t *testing.T) {
	from := clienttest.New(t)
	populate(t, from.URL, 2)
	consumer, host := uuidOf(instances, 0), uuidOf(hosts, 0)
	other := strings.ReplaceAll(consumer, "-", "")
	more, spelt := false, false
	from.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		at, rec := "/resource_providers/"+host, httptest.NewRecorder()
		r.URL.Path = strings.Replace(r.URL.Path, other, consumer, 1)
		store.ServeHTTP(rec, r)
		body := rec.Body.String()
		switch {
		case more && r.URL.Path == at+"/usages":
			var reported struct {
				Generation int              `json:"resource_provider_generation"`
				Usages     map[string]int64 `json:"usages"`
			}
			if err := json.Unmarshal([]byte(body), &reported); err != nil {
				t.Error(err)
			}
			reported.Usages["VCPU"] += 16
			b, err := json.Marshal(reported)
			if err != nil {
				t.Error(err)
			}
			body = string(b)
		case spelt && strings.HasSuffix(r.URL.Path, "/allocations") && r.URL.Path != at+"/allocations":
			body = strings.ReplaceAll(body, consumer, other)
		}
		maps.Copy(w.Header(), rec.Header())
		w.Header().Del("Content-Length")
		w.WriteHeader(rec.Code)
		io.WriteString(w, body) //nolint:errcheck // the client checks the body
	})
	if have := readSource(t, from.URL); len(have.Faults) != 0 {
		t.Errorf("a sound source: %q", have.Faults)
	}
	more = true
	have := readSource(t, from.URL)
	if len(have.Faults) != 1 || !strings.Contains(have.Faults[0], host) || !strings.Contains(have.Faults[0], "16 VCPU") {
		t.Errorf("got the faults %q, want one that names %s and 16 VCPU", have.Faults, host)
	}
	_, err := migrate.NewPlan(have, &migrate.Contents{}, migrate.Known{}, migrate.PlanOptions{})
	wantPart(t, err, host)
	more, spelt = false, true
	if have := readSource(t, from.URL); len(have.Faults) != 1 || !strings.Contains(have.Faults[0], other) {
		t.Errorf("got the faults %q, want one that names %s", have.Faults, other)
	}
}
