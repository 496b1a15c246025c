package openstack

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/transport/certs"
)

const (
	// answerBytesMax bounds Keystone's answers: one has the catalogue.
	answerBytesMax = 16 << 20
	errorBytesMax  = 64 << 10
	// detailMax is how much of what Keystone says of an error is told, in bytes.
	detailMax      = 300
	requestTimeout = 30 * time.Second
	// catalogueKind is the type of the Placement service in the catalogue.
	catalogueKind = "placement"
)

// Login gets tokens from Keystone, and finds the Placement service in its catalogue.
// Safe for concurrent use.
type Login struct {
	url               string // ends with /v3
	auth              any    // what is asked for: it has the secret
	region, face      string
	cacert, cert, key string
	profile           string // of a vendor, which is not known here

	mu       sync.Mutex
	token    string
	endpoint string
	whyNone  string
}

// HTTP returns a client for Keystone, with the certificates that the settings name.
func (l *Login) HTTP() (*http.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if l.cacert != "" || l.cert != "" {
		var err error
		if config, err = certs.Client(inHome(l.cacert), inHome(l.cert), inHome(l.key)); err != nil {
			return nil, fmt.Errorf("OS_CACERT, OS_CERT, OS_KEY: %w", err)
		}
		config.CipherSuites = nil // a Keystone may have older ones than a node
	}
	return &http.Client{
		Timeout:       requestTimeout,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, TLSHandshakeTimeout: requestTimeout / 3},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

// CACert is the file with the authorities that may vouch for the cloud; empty for the
// system's.
func (l *Login) CACert() string { return inHome(l.cacert) }

// Unsupported is what the cloud's settings have and nobody here knows; empty for nothing.
func (l *Login) Unsupported() string {
	if l.profile == "" {
		return ""
	}
	return "profile " + l.profile
}

// inHome is a path of clouds.yaml, where ~ stands for the user's directory.
func inHome(path string) string {
	below, ok := strings.CutPrefix(path, "~/")
	home, err := os.UserHomeDir()
	if !ok || err != nil {
		return path
	}
	return filepath.Join(home, below)
}

// Token returns a token, the same one until Renew.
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

// Renew forgets a token that was refused: there may be another one.
func (l *Login) Renew() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.token = ""
	return true
}

// Endpoint returns where the catalogue has the Placement service.
func (l *Login) Endpoint(ctx context.Context, h *http.Client) (string, error) {
	if _, err := l.Token(ctx, h); err != nil {
		return "", err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.endpoint == "" {
		return "", errors.New(l.whyNone)
	}
	return l.endpoint, nil
}

// logIn needs the lock.
func (l *Login) logIn(ctx context.Context, h *http.Client) error {
	var answer tokenResponse
	header, err := l.ask(ctx, h, http.MethodPost, "/auth/tokens", map[string]any{"auth": l.auth}, &answer)
	if err != nil {
		return err
	}
	if l.token = header.Get("X-Subject-Token"); l.token == "" {
		return fmt.Errorf("keystone: %s gave no token", l.url)
	}
	l.whyNone = fmt.Sprintf("the catalogue of %s has no %s endpoint of type %s", l.url, l.face, catalogueKind)
	if l.region != "" {
		l.whyNone += " in region " + l.region
	}
	for _, service := range answer.Token.Catalog {
		if service.Type != catalogueKind {
			continue
		}
		for _, e := range service.Endpoints {
			if e.Interface == l.face && (l.region == "" || l.region == e.Region || l.region == e.RegionID) && l.endpoint == "" {
				l.endpoint = e.URL
			}
		}
	}
	return nil
}

// Error is an answer of Keystone's that is not a success.
type Error struct {
	URL    string
	Status int
	Detail string // what Keystone says of it
}

// Error implements error.
func (e *Error) Error() string {
	text := fmt.Sprintf("keystone: %s: %d %s", e.URL, e.Status, http.StatusText(e.Status))
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// ask sends one request. It needs the lock. Errors never hold its body.
func (l *Login) ask(ctx context.Context, h *http.Client, method, path string, body, answer any) (http.Header, error) {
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
	defer func() { _ = resp.Body.Close() }() // it was read as far as it is wanted
	if resp.StatusCode/100 != 2 {
		return nil, &Error{l.url + path, resp.StatusCode, detailOf(resp.Body)}
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, answerBytesMax)).Decode(answer); err != nil {
		return nil, fmt.Errorf("keystone: the answer of %s%s is not the JSON expected", l.url, path)
	}
	return resp.Header, nil
}

// detailOf is the sentence that matters of an error's body.
func detailOf(body io.Reader) string {
	var e errorResponse
	if json.NewDecoder(io.LimitReader(body, errorBytesMax)).Decode(&e) != nil {
		return ""
	}
	text := strings.Join(strings.Fields(e.Error.Message), " ")
	return strings.ToValidUTF8(text[:min(len(text), detailMax)], "")
}
