package login

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/memberfile"
	"github.com/treenode/treenode/internal/usertoken"
)

func TestConnectSettings(t *testing.T) {
	dir := t.TempDir()
	empty, text := filepath.Join(dir, "empty"), filepath.Join(dir, "text")
	for path, content := range map[string]string{empty: "\n", text: "secret\n"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ endpoints, token, tokenFile, ca, want string }{
		{endpoints: "127.0.0.1:1, 127.0.0.1:2", tokenFile: text, want: "http://127.0.0.1:1 http://127.0.0.1:2"},
		{token: "secret", want: "not logged in"},
		{endpoints: "127.0.0.1:1", token: "secret", tokenFile: text, want: "only one"},
		{endpoints: "127.0.0.1:1", tokenFile: empty, want: "is empty"},
		{endpoints: "127.0.0.1:1", ca: empty, want: "is empty"},
		{endpoints: "127.0.0.1:1", ca: text, want: "no PEM certificate"},
	} {
		t.Setenv("XDG_CONFIG_HOME", dir)
		t.Setenv("TREENODE_ENDPOINTS", test.endpoints)
		t.Setenv("TREENODE_TOKEN", test.token)
		t.Setenv("TREENODE_TOKEN_FILE", test.tokenFile)
		t.Setenv("TREENODE_CACERT", test.ca)
		var got string
		if c, err := Connect(nil); err != nil {
			got = err.Error()
		} else {
			got = strings.Join(c.Endpoints(), " ")
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

// An administrator who tries a program with a weaker token must not have it act with the stored one.
func TestConnectSendsTokenOverHTTPOnlyIfAllowed(t *testing.T) {
	t.Setenv("TREENODE_TOKEN", "secret")
	for value, want := range map[string]bool{"": false, "false": false, "maybe": false, "true": true} {
		t.Setenv("TREENODE_TOKEN_OVER_HTTP", value)
		c, err := Connect([]string{"http://192.0.2.1:8778"}) // sends no request
		if err == nil {
			c.Close()
		}
		if (err == nil) != want {
			t.Errorf("TREENODE_TOKEN_OVER_HTTP=%s: got the error %v, want success: %t", value, err, want)
		}
	}
}

func TestConnectHidesTokenInPlaceOfFile(t *testing.T) {
	token := usertoken.New()
	t.Setenv("TREENODE_TOKEN_FILE", token)
	if _, err := Connect([]string{"127.0.0.1:1"}); !errors.Is(err, os.ErrNotExist) || strings.Contains(err.Error(), token) {
		t.Errorf("got the error %v, want one about a missing file, without the token", err)
	}
}

func TestConnectPrefersTokenVariable(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(`{"user":"` + r.Header.Get("X-Auth-Token") + `"}`))
	}))
	defer server.Close()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("TREENODE_ENDPOINTS", "")
	t.Setenv("TREENODE_TOKEN_FILE", "")
	if err := (Login{Endpoints: []string{server.URL}, Token: "stored"}).Save(); err != nil {
		t.Fatal(err)
	}
	for variable, want := range map[string]string{"": "stored", "reader": "reader"} {
		t.Setenv("TREENODE_TOKEN", variable)
		c, err := Connect(nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := c.WhoAmI(t.Context())
		c.Close()
		if err != nil || got.User != want {
			t.Errorf("TREENODE_TOKEN=%s: sent the token %q, error %v; want %q", variable, got.User, err, want)
		}
	}
	t.Setenv("TREENODE_TOKEN", "")
	c, err := Connect([]string{server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got, err := c.WhoAmI(t.Context()); err != nil || got.User != "" {
		t.Errorf("with given endpoints: sent the token %q, error %v; want no token", got.User, err)
	}
}

// A program under "treenode dev" must not reach the cluster of the stored login.
func TestNewClientChecksEndpointsVariable(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	stored := Login{Endpoints: []string{"127.0.0.1:1", "127.0.0.1:2"}, User: "ann", Token: "secret"}
	if err := stored.Save(); err != nil {
		t.Fatal(err)
	}
	path, err := Path()
	if err != nil {
		t.Fatal(err)
	}
	cache := memberfile.Path(filepath.Dir(path), stored.Endpoints)
	if err := os.MkdirAll(filepath.Dir(cache), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(cache, []byte(`{"cluster":"c","members":["https://127.0.0.1:3"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for variable, wantFailure := range map[string]bool{
		"": false, "https://127.0.0.1:2/": false, "127.0.0.1:9, 127.0.0.1:1": false, "127.0.0.1:3": false, "127.0.0.1:8,127.0.0.1:9": true,
	} {
		t.Setenv("TREENODE_ENDPOINTS", variable)
		if _, err := NewClient(); (err != nil) != wantFailure {
			t.Errorf("TREENODE_ENDPOINTS=%s: got the error %v, want one: %t", variable, err, wantFailure)
		}
	}
}
