package openstack

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeFiles writes the given files under dir.
func writeFiles(t *testing.T, dir string, texts map[string]string) {
	t.Helper()
	for name, text := range texts {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

const cloudsYAML = `
shared: &shared {user_domain_name: Default, project_domain_name: Other}
clouds:
  east:
    region_name: one
    interface: internal
    auth: {<<: *shared, auth_url: "https://k/identity", username: nova, project_name: service, password: 0123}
  west:
    regions: [{name: w1, values: {cacert: w1.pem}}, w2]
    auth_type: v3applicationcredential
    auth: {auth_url: "https://w", application_credential_id: id}
  system:
    auth: {auth_url: "https://s/v3", user_id: u, system_scope: all, password: p}
  saml:
    auth_type: v3samlpassword
    auth: {auth_url: "https://s/v3"}
`

// Find builds the expected token request from variables and files.
func TestFind(t *testing.T) {
	home := t.TempDir()
	writeFiles(t, home, map[string]string{
		".config/openstack/clouds.yaml": cloudsYAML,
		"xdg/openstack/secure.yaml":     "clouds: {west: {auth: {application_credential_secret: s3cret}}}",
		"other.yaml":                    "clouds: {mine: {auth: {auth_url: 'http://m', username: u, password: p, project_id: i}}}",
		"region.yaml": "clouds: {m: {auth: {auth_url: 'http://m', username: amy, password: p, project_name: first}, " +
			"regions: [{name: two, values: {auth: {username: amy-two, project_name: second}}}]}}",
		"vendor.yaml": "clouds: {vendor: {profile: bigcloud, auth: {username: u, password: p}}}",
		"list.yaml":   "clouds: {mine: {region_name: [a, b]}}",
		"broken.yaml": "clouds: {mine: {auth: s3cret",
	})
	password := func(user, scope string) string {
		return `{"identity":{"methods":["password"],"password":{"user":` + user + `}},"scope":` + scope + `}`
	}
	const project = `{"project":{"domain":{"name":"Other"},"name":"service"}}`
	for _, c := range []struct {
		cloud string
		env   []string
		url   string // empty if an error is expected
		want  string // the token request, or a substring of the error
	}{
		{"", nil, "", ""},
		{"", []string{"OS_USERNAME=u", "OS_PASSWORD=p"}, "", ""},
		{"east", nil, "https://k/identity/v3", password(`{"domain":{"name":"Default"},"name":"nova","password":"0123"}`, project)},
		{"", []string{"OS_CLOUD=east"}, "https://k/identity/v3", password(`{"domain":{"name":"Default"},"name":"nova","password":"0123"}`, project)},
		{"east", []string{"OS_CLOUD=west", "OS_USERNAME=me"}, "https://k/identity/v3", password(`{"domain":{"name":"Default"},"name":"me","password":"0123"}`, project)},
		{"west", nil, "https://w/v3", `{"identity":{"application_credential":{"id":"id","secret":"s3cret"},"methods":["application_credential"]}}`},
		{"system", nil, "https://s/v3", password(`{"id":"u","password":"p"}`, `{"system":{"all":true}}`)},
		{"mine", []string{"OS_CLIENT_CONFIG_FILE=" + home + "/other.yaml"}, "http://m/v3", password(`{"domain":{"id":"default"},"name":"u","password":"p"}`, `{"project":{"id":"i"}}`)},
		{
			"", []string{"OS_AUTH_URL=http://k/v2.0", "OS_AUTH_TYPE=v3token", "OS_TOKEN=t", "OS_TENANT_NAME=old", "OS_DEFAULT_DOMAIN=d"},
			"http://k/v3", `{"identity":{"methods":["token"],"token":{"id":"t"}},"scope":{"project":{"domain":{"id":"d"},"name":"old"}}}`,
		},
		{ // the file's only cloud is used, and a region's auth overrides the cloud's
			"", []string{"OS_CLIENT_CONFIG_FILE=" + home + "/region.yaml"}, "http://m/v3",
			password(`{"domain":{"id":"default"},"name":"amy-two","password":"p"}`, `{"project":{"domain":{"id":"default"},"name":"second"}}`),
		},
		{ // quoted, as in a container env file
			"", []string{`OS_AUTH_URL="http://k"`, `OS_USERNAME='u'`, `OS_PASSWORD="p"`, `OS_PROJECT_ID="i"`}, "http://k/v3",
			password(`{"domain":{"id":"default"},"name":"u","password":"p"}`, `{"project":{"id":"i"}}`),
		},
		{"vendor", []string{"OS_CLIENT_CONFIG_FILE=" + home + "/vendor.yaml"}, "", "profile bigcloud is not supported"},
		{"east", []string{"OS_AUTH_URL=https://k/identity/v3/", "OS_REGION_NAME=one"}, "https://k/identity/v3", password(`{"domain":{"name":"Default"},"name":"nova","password":"0123"}`, project)},
		{"east", []string{"OS_AUTH_URL=https://other", "OS_REGION_NAME=two"}, "", "contradicted by OS_AUTH_URL and OS_REGION_NAME"},
		{"", []string{"OS_CLOUD=east", "OS_AUTH_URL=https://other"}, "", "contradicted by OS_AUTH_URL"},
		{"east", []string{"OS_PLACEMENT_ENDPOINT_OVERRIDE=https://other"}, "", "contradicted by OS_PLACEMENT_ENDPOINT_OVERRIDE"},
		{"west", []string{"OS_REGION_NAME=w3"}, "", "contradicted by OS_REGION_NAME"},
		{ // Keystone chooses the user's default project
			"", []string{"OS_AUTH_URL=http://k", "OS_USER_ID=u", "OS_PASSWORD=p"}, "http://k/v3",
			`{"identity":{"methods":["password"],"password":{"user":{"id":"u","password":"p"}}}}`,
		},
		{"", []string{"OS_AUTH_URL=http://k", "OS_USER_ID=u", "OS_PASSWORD=p", "OS_DOMAIN_ID=d"}, "http://k/v3", password(`{"id":"u","password":"p"}`, `{"domain":{"id":"d"}}`)},
		{"mine", []string{"OS_CLIENT_CONFIG_FILE=" + home + "/list.yaml"}, "", "must be one value"},
		{"", []string{"OS_AUTH_URL=http://k?key=s3cret"}, "", "must have the form"},
		{"north", nil, "", `no cloud "north"; it has: east, saml, system, west`},
		{"saml", nil, "", "v3samlpassword is not supported"},
		{"system", []string{"OS_PROJECT_NAME=p"}, "", "a token can have only one scope"},
		{"west", []string{"OS_CLIENT_SECURE_FILE=" + home + "/other.yaml"}, "", "cloud west of " + home + "/.config/openstack/clouds.yaml: OS_APPLICATION_CREDENTIAL_SECRET is needed"},
		{"mine", []string{"OS_CLIENT_CONFIG_FILE=" + home + "/broken.yaml"}, "", "broken.yaml:1: "},
		{"", []string{"OS_AUTH_URL=http://me:s3cret@k"}, "", "must have the form"},
	} {
		env := map[string]string{"HOME": home, "XDG_CONFIG_HOME": home + "/xdg", "XDG_CONFIG_DIRS": home + "/none"}
		for _, e := range c.env {
			name, value, _ := strings.Cut(e, "=")
			env[name] = value
		}
		l, err := Find(func(name string) string { return env[name] }, c.cloud)
		what := fmt.Sprintf("%q %q", c.cloud, c.env)
		switch {
		case c.url == "" && c.want == "":
			if l != nil || err != nil {
				t.Errorf("%s: %+v, %v, want none", what, l, err)
			}
		case c.url == "":
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%s: error %v, want one with %q", what, err, c.want)
			}
		case err != nil:
			t.Errorf("%s: got error %v, want a login at %s", what, err, c.url)
		default:
			auth, err := json.Marshal(l.auth)
			if err != nil || l.url != c.url || string(auth) != c.want {
				t.Errorf("%s: %s asked for\n%s\nwant %s\n%s", what, l.url, auth, c.url, c.want)
			}
		}
	}
}

// The requested region, or else the first, is selected with its own settings.
func TestRegionSelection(t *testing.T) {
	home := t.TempDir()
	writeFiles(t, home, map[string]string{"c.yaml": strings.Replace(cloudsYAML, "_id: id", "_id: id, application_credential_secret: s", 1)})
	for region, want := range map[string]string{"": "w1 w1.pem", "w2": "w2 "} {
		env := map[string]string{"HOME": home, "OS_CLIENT_CONFIG_FILE": home + "/c.yaml", "OS_REGION_NAME": region}
		l, err := Find(func(name string) string { return env[name] }, "west")
		if err != nil {
			t.Fatal(err)
		}
		if got := l.region + " " + l.cacert; got != want {
			t.Errorf("region %q: %s, want %s", region, got, want)
		}
	}
}

// Of a list of interfaces, the first that the catalogue has is used.
func TestInterfaceList(t *testing.T) {
	k := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Subject-Token", "t")
		_, _ = io.WriteString(w, `{"token":{"catalog":[{"type":"placement","endpoints":[
			{"interface":"public","url":"http://public"},{"interface":"internal","url":"http://internal"}]}]}}`)
	}))
	defer k.Close()
	home := t.TempDir()
	for list, want := range map[string]string{"[internal, public]": "http://internal", "[admin, publicURL]": "http://public", "[]": "http://public", "[admin]": ""} {
		writeFiles(t, home, map[string]string{"c.yaml": "clouds: {c: {interface: " + list + ", auth: {auth_url: '" + k.URL + "', user_id: u, password: p}}}"})
		env := map[string]string{"HOME": home, "OS_CLIENT_CONFIG_FILE": home + "/c.yaml"}
		l, err := Find(func(name string) string { return env[name] }, "c")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := l.Endpoint(t.Context(), k.Client()); got != want {
			t.Errorf("interface %s: got %q, %v, want %q", list, got, err, want)
		}
	}
}

// UsersWithoutServiceRole finds Nova's users that have only the admin role, if Keystone allows
// the query.
func TestFindsUsersWithoutServiceRole(t *testing.T) {
	assigned := map[string]string{ // by role ID
		"a": `{"user":{"id":"1","name":"nova"},"scope":{"project":{"id":"s","name":"service"}}},
			{"user":{"id":"2","name":"placement"},"scope":{"project":{"id":"s","name":"service"}}},
			{"user":{"id":"3","name":"boss"},"scope":{"project":{"id":"s","name":"service"}}},
			{"user":{"id":"1","name":"nova"},"scope":{"system":{"all":true}}}`,
		"b": `{"user":{"id":"2","name":"placement"},"scope":{"project":{"id":"s","name":"service"}}}`,
	}
	forbidden := false
	k := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		switch {
		case r.Method == http.MethodPost:
			w.Header().Set("X-Subject-Token", "t")
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, `{"token":{}}`)
		case r.Header.Get("X-Auth-Token") != "t" || forbidden:
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, `{"error":{"message":"You are not\n authorized"}}`)
		case r.URL.Path == "/v3/roles":
			_, _ = fmt.Fprintf(w, `{"roles":[{"id":%q}]}`, map[string]string{"admin": "a", "service": "b"}[q.Get("name")])
		case r.URL.Path == "/v3/role_assignments" && q.Has("effective") && q.Has("include_names"):
			_, _ = io.WriteString(w, `{"role_assignments":[`+assigned[q.Get("role.id")]+`]}`)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer k.Close()
	env := map[string]string{"OS_AUTH_URL": k.URL, "OS_USERNAME": "admin", "OS_PASSWORD": "p", "OS_PROJECT_NAME": "admin"}
	l, err := Find(func(name string) string { return env[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	lacking, err := l.UsersWithoutServiceRole(context.Background(), k.Client())
	if err != nil || len(lacking) != 1 || lacking[0].Command() != "openstack role add --project service --user nova service" {
		t.Errorf("%v, error %v", lacking, err)
	}
	forbidden = true
	_, err = l.UsersWithoutServiceRole(context.Background(), k.Client())
	if keystoneErr, ok := errors.AsType[*Error](err); !ok || keystoneErr.Status != 403 || keystoneErr.Detail != "You are not authorized" {
		t.Errorf("error %v", err)
	}
}
