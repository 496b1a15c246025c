package openstack

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/homedir"
	"github.com/treenode/treenode/transport/certs"
)

const (
	// maxResponseBytes limits Keystone responses, which may include the catalogue.
	maxResponseBytes = 16 << 20
	maxErrorBytes    = 64 << 10
	// maxDetailBytes limits how much of a Keystone error message is reported.
	maxDetailBytes = 300
	requestTimeout = 30 * time.Second
	// serviceType is the type of the Placement service in the catalogue.
	serviceType = "placement"
)

// Login gets tokens from Keystone and finds the Placement service in its catalogue.
// It is safe for concurrent use.
type Login struct {
	url               string // ends with /v3
	auth              any    // the token request; contains the secret
	unscoped          bool   // Keystone chooses the project
	region            string
	interfaces        []string // the preferred one first
	cacert, cert, key string
	profile           string // vendor profile, which is not supported

	mu               sync.Mutex
	token            string
	endpoint         string
	noEndpointReason string
}

// HTTP returns a client for Keystone that uses the configured certificates.
func (l *Login) HTTP() (*http.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if l.cacert != "" || l.cert != "" {
		var err error
		if config, err = certs.Client(homedir.Expand(l.cacert), homedir.Expand(l.cert), homedir.Expand(l.key)); err != nil {
			return nil, fmt.Errorf("OS_CACERT, OS_CERT, OS_KEY: %w", err)
		}
		config.CipherSuites = nil // Keystone may need older suites than a node offers
	}
	return &http.Client{
		Timeout:       requestTimeout,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, TLSHandshakeTimeout: requestTimeout / 3},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

// CACert returns the path of the cloud's CA bundle, or "" to use the system's.
func (l *Login) CACert() string { return homedir.Expand(l.cacert) }

// Unsupported names a setting of the cloud that this package does not support. It
// returns "" if there is none.
func (l *Login) Unsupported() string {
	if l.profile == "" {
		return ""
	}
	return "profile " + l.profile
}

// Token returns a token, logging in if needed. The token is cached until Renew.
func (l *Login) Token(ctx context.Context, h *http.Client) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.token == "" {
		if err := l.logIn(ctx, h); err != nil {
			return "", err
		}
	}
	return l.token, nil
}

// Renew discards a rejected token. It returns true, because a new login may
// succeed.
func (l *Login) Renew() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.token = ""
	return true
}

// Endpoint returns the URL of the Placement service from the catalogue.
func (l *Login) Endpoint(ctx context.Context, h *http.Client) (string, error) {
	if _, err := l.Token(ctx, h); err != nil {
		return "", err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.endpoint == "" {
		return "", errors.New(l.noEndpointReason)
	}
	return l.endpoint, nil
}

// logIn fetches a token and the catalogue. The caller must hold l.mu.
func (l *Login) logIn(ctx context.Context, h *http.Client) error {
	var tokenResp tokenResponse
	header, err := l.doJSON(ctx, h, http.MethodPost, "/auth/tokens", map[string]any{"auth": l.auth}, &tokenResp)
	if err != nil {
		return err
	}
	l.token = header.Get("X-Subject-Token")
	if l.token == "" {
		return fmt.Errorf("keystone: %s did not return a token", l.url)
	}
	l.noEndpointReason = fmt.Sprintf("the catalogue of %s has no %s endpoint of type %s", l.url, strings.Join(l.interfaces, " or "), serviceType)
	if l.region != "" {
		l.noEndpointReason += " in region " + l.region
	}
	if l.unscoped && len(tokenResp.Token.Catalog) == 0 {
		l.noEndpointReason += "; the user may have no default project: set OS_PROJECT_NAME, or project_name in the cloud's entry"
	}
	for _, name := range l.interfaces {
		l.endpoint = cmp.Or(l.endpoint, l.findEndpoint(&tokenResp, name))
	}
	return nil
}

// findEndpoint returns the first URL of the Placement service that has the given
// interface and is in l's region, or "".
func (l *Login) findEndpoint(resp *tokenResponse, name string) string {
	for _, service := range resp.Token.Catalog {
		if service.Type != serviceType {
			continue
		}
		for _, e := range service.Endpoints {
			if e.Interface == name && (l.region == "" || l.region == e.Region || l.region == e.RegionID) {
				return e.URL
			}
		}
	}
	return ""
}

// Error is an unsuccessful response from Keystone.
type Error struct {
	URL    string
	Status int
	Detail string // Keystone's error message
}

// Error implements error.
func (e *Error) Error() string {
	text := fmt.Sprintf("keystone: %s: %d %s", e.URL, e.Status, http.StatusText(e.Status))
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// doJSON sends one request and decodes the response into out. The caller must hold
// l.mu. Errors never contain the request body.
func (l *Login) doJSON(ctx context.Context, h *http.Client, method, path string, body, out any) (http.Header, error) {
	var content io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		content = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(ctx, method, l.url+path, content)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", "application/json")
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if l.token != "" {
		r.Header.Set("X-Auth-Token", l.token)
	}
	resp, err := h.Do(r)
	if err != nil {
		return nil, fmt.Errorf("keystone: %w", err)
	}
	defer func() { _ = resp.Body.Close() }() // the rest of the body is not needed
	if resp.StatusCode/100 != 2 {
		return nil, &Error{l.url + path, resp.StatusCode, errorDetail(resp.Body)}
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponseBytes)).Decode(out); err != nil {
		return nil, fmt.Errorf("keystone: the response of %s%s is not the expected JSON", l.url, path)
	}
	return resp.Header, nil
}

// errorDetail extracts the message from a Keystone error body.
func errorDetail(body io.Reader) string {
	var e errorResponse
	if json.NewDecoder(io.LimitReader(body, maxErrorBytes)).Decode(&e) != nil {
		return ""
	}
	text := strings.Join(strings.Fields(e.Error.Message), " ")
	return strings.ToValidUTF8(text[:min(len(text), maxDetailBytes)], "")
}
