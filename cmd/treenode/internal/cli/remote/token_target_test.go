package remote

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/transport/auth"
)

// redirectingTransport records the tokens of requests, and responds to each with a redirect. It opens no connection.
type redirectingTransport struct{ tokens []string }

func (rt *redirectingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	rt.tokens = append(rt.tokens, r.Header.Get(auth.TokenHeader))
	w := httptest.NewRecorder()
	http.Redirect(w, r, "https://elsewhere.example", http.StatusTemporaryRedirect)
	return w.Result(), nil
}

func TestKeystoneTokenIsNotLeaked(t *testing.T) {
	for _, c := range []struct {
		url       string
		allowHTTP bool
		want      string
	}{
		{"https://node.example", false, "secret"},
		{"http://localhost:1", false, "secret"},
		{"http://[::1]:1", false, "secret"},
		{"http://node.example", true, "secret"},
		{"http://node.example", false, ""},
		{"http://192.0.2.1", false, ""},
		{"http://localhost.example", false, ""},
	} {
		cloud, transport := &Cloud{token: "secret", allowHTTP: c.allowHTTP}, &redirectingTransport{}
		_, err := cloud.client(&http.Client{Transport: transport}).Get(c.url)
		if err != nil || len(transport.tokens) != 1 || transport.tokens[0] != c.want {
			t.Errorf("%+v: got requests with the tokens %q and the error %v, want one request", c, transport.tokens, err)
		}
	}
}

// The system's CAs vouch for anybody's server, so only its endpoints identify the cluster of a login without a CA.
func TestLoginWithoutACAStaysAtItsEndpoints(t *testing.T) {
	stored := login.Login{Endpoints: []string{"a:1", "b:1"}, Token: "secret"}
	for endpoint, want := range map[string]string{"b:1": "secret", "c:1": "", "a:2": ""} {
		target := Target{Endpoints: []string{"a:1", endpoint}, TLS: &tls.Config{}}
		if err := target.applyLogin(stored); err != nil || target.storedToken != want {
			t.Errorf("%s: got the token %q and the error %v, want %q", endpoint, target.storedToken, err, want)
		}
	}
}
