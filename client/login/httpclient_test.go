package login

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"path/filepath"
	"testing"

	"github.com/treenode/treenode/client"
)

// wrapper is a transport as tracing libraries have it.
type wrapper struct{ http.RoundTripper }

func TestConnectWithHTTPClient(t *testing.T) {
	node := httptest.NewUnstartedServer(echoTransport{})
	node.EnableHTTP2 = true
	node.StartTLS()
	defer node.Close()
	endpoint := node.Listener.Addr().String() // without a scheme, which must become https
	nodeCA := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}))
	otherCA := selfSigned(t, "other")
	trusting := node.Client().Transport

	for name, test := range map[string]struct {
		ca        string
		transport http.RoundTripper
		option    client.Option
		want      string
	}{
		"transport trusts the node": {ca: nodeCA, transport: trusting, want: "connected"},
		"transport replaces the CA": {ca: otherCA, transport: trusting, want: "connected"},
		"wrapper replaces the CA":   {ca: otherCA, transport: wrapper{trusting}, want: "connected"},
		"transport lacks the CA":    {ca: nodeCA, transport: &http.Transport{}, want: "untrusted"},
		"WithTLS would be ignored":  {ca: nodeCA, option: client.WithTLS(&tls.Config{MinVersion: tls.VersionTLS13}), want: "refused"},
	} {
		for _, source := range []string{"variables", "stored login"} {
			t.Run(name+"/"+source, func(t *testing.T) {
				dir := t.TempDir()
				t.Setenv("XDG_CONFIG_HOME", dir)
				t.Setenv("TREENODE_TOKEN", "secret")
				t.Setenv("TREENODE_TOKEN_FILE", "")
				t.Setenv("TREENODE_ENDPOINTS", "")
				if source == "variables" {
					writeFile(t, filepath.Join(dir, "ca.crt"), test.ca)
					t.Setenv("TREENODE_CACERT", filepath.Join(dir, "ca.crt"))
					t.Setenv("TREENODE_ENDPOINTS", endpoint)
				} else if err := (Login{Endpoints: []string{endpoint}, CA: test.ca, Token: "secret"}).Save(); err != nil {
					t.Fatal(err)
				}
				options := []client.Option{client.WithHTTPClient(&http.Client{Transport: test.transport})}
				if test.option != nil {
					options = append(options, test.option)
				}
				if got := outcomeOfConnect(t.Context(), options); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		}
	}
}

// outcomeOfConnect connects, and makes a call.
func outcomeOfConnect(ctx context.Context, options []client.Option) string {
	c, err := Connect(nil, options...)
	if errors.Is(err, client.ErrInvalid) {
		return "refused"
	}
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopRetrying := &httptrace.ClientTrace{TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
		if err != nil {
			cancel(err)
		}
	}}
	_, err = c.WhoAmI(httptrace.WithClientTrace(ctx, stopRetrying))
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](context.Cause(ctx)); untrusted {
		return "untrusted"
	}
	if err != nil {
		return err.Error()
	}
	return "connected"
}
