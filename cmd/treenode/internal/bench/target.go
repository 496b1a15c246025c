package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/redact"
)

// microversion is the Placement API version of all requests.
const microversion = "1.39"

// Target is a service to measure.
type Target struct {
	// Name identifies the target in the report.
	Name string
	// URLs are the service's endpoints, assigned to clients round-robin.
	URLs []string
	// Token is sent as X-Auth-Token.
	Token string
	// TLS, if not nil, configures https and makes it the default scheme.
	TLS *tls.Config
	// Native, if not nil, is a client of the same service's native API, used to create fixtures in
	// bulk. No measured request uses it.
	Native *client.Client
	// Client, if not nil, runs the Go client workloads. The service must then be treenode.
	Client *client.Client
	// Skip lists patterns of rows to skip; see Match.
	Skip []string

	bases []*url.URL
}

// Check validates the target and parses its URLs.
func (t *Target) Check() error {
	if len(t.URLs) == 0 {
		return errors.New("a URL is needed")
	}
	if strings.ContainsFunc(t.Token, func(r rune) bool { return r < ' ' || r > '~' }) {
		return errors.New("token: contains characters that are not allowed in a header")
	}
	t.bases = nil
	for _, text := range t.URLs {
		if !strings.Contains(text, "://") {
			scheme := "http"
			if t.TLS != nil {
				scheme = "https"
			}
			text = scheme + "://" + text
		}
		u, err := url.Parse(strings.TrimRight(text, "/"))
		isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
		if !isHTTP || u.Host == "" || u.RawQuery != "" || u.Fragment != "" || u.User != nil {
			return fmt.Errorf("%q is not a URL of the form http[s]://host[:port][/path]", redact.URL(text))
		}
		t.bases = append(t.bases, u)
	}
	return nil
}

// skips reports whether the target leaves a row out.
func (t *Target) skips(row string) bool {
	for _, pattern := range t.Skip {
		if Match(pattern, row) {
			return true
		}
	}
	return false
}

// request is a request to a target. Path begins with a slash and is escaped.
type request struct {
	method, path string
	body         []byte
}

// response is a complete HTTP response. The body is valid until the connection's next call.
type response struct {
	status int
	body   []byte
}

// errTimeout is wrapped by the error of a request that took too long.
var errTimeout = errors.New("request timed out")

// statusError returns the error for a response with an unexpected status.
func statusError(r request, a response) error {
	route, _, _ := strings.Cut(r.path, "?")
	if parts := strings.SplitN(route, "/", 4); len(parts) > 2 {
		parts[2] = "{}" // so that errors that differ only in an ID are counted together
		route = strings.Join(parts, "/")
	}
	return fmt.Errorf("%s %s: status %d: %.300s", r.method, route, a.status, a.body)
}

// Limits of every request.
const (
	maxResponseBytes = 256 << 20
	dialTimeout      = 10 * time.Second
)
