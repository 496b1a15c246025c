package servecmd

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"golang.org/x/crypto/argon2"

	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
	"github.com/treenode/treenode/transport/auth"
)

func TestStartsEmptyCluster(t *testing.T) {
	for _, c := range []struct {
		entry string // of the data directory
		join  []string
		want  bool
	}{
		{"", nil, true},
		{"lost+found", nil, true},
		{"snapshots", nil, false},
		{"", []string{"n2:8779"}, false},
	} {
		var config server.Config
		config.DataDir, config.Join = t.TempDir(), c.join
		if err := os.MkdirAll(filepath.Join(config.DataDir, c.entry), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := startsEmptyCluster(&config); got != c.want {
			t.Errorf("with %q and --join %q: got %v, want %v", c.entry, c.join, got, c.want)
		}
	}
}

// fileToken is the token of the user nova in the file "tokens" of applyAuthFlags.
const fileToken = "tn_nova_aaaaaaaaaaaaaaaaaaaaaaaaaa"

// applyAuthFlags returns the configuration of a new node with the flags, which may name the files tokens, certs and keystone.
func applyAuthFlags(t *testing.T, args string) (server.Config, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	sum := argon2.IDKey([]byte(fileToken), make([]byte, 9), 1, 8, 1, 16)
	cheapHash := "$argon2id$v=19$m=8,t=1,p=1$AAAAAAAAAAAA$" + base64.RawStdEncoding.EncodeToString(sum)
	for name, content := range map[string]string{
		"tokens":   "- {id: nova, hash: '" + cheapHash + "', user: nova, project: p, roles: [reader]}",
		"certs":    "- {common_name: ops, user: ops, project: p, roles: [reader]}",
		"keystone": "{auth_url: 'https://127.0.0.1:1/v3', user_id: u, password: p, project_id: p}",
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var flags authFlags
	cmd, config := &cobra.Command{}, server.Config{DataDir: "data"}
	flags.add(cmd)
	addTLSFlags(cmd.Flags(), &config)
	if err := cmd.ParseFlags(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	err := flags.apply(&config, hclog.NewNullLogger())
	return config, err
}

// A node that started with any of these would not authenticate as its operator expects.
func TestIncompleteAuthFlagsAreRejected(t *testing.T) {
	for _, args := range []string{
		"--auth token", "--auth=", "--auth keystone", "--auth tokens", "--auth certificates --tls-client-ca ca",
		"--auth-tokens-file tokens", "--auth-keystone-file keystone", "--auth-founding-file founding",
		"--auth-client-certs certs --tls-client-ca ca", "--auth certificates --auth-client-certs certs",
		"--auth keystone --auth-keystone-file keystone --auth-tokens-file tokens",
		"--auth keystone --auth-keystone-file missing", "--auth tokens --auth-tokens-file missing",
		"--auth certificates --auth-client-certs missing --tls-client-ca ca",
	} {
		if _, err := applyAuthFlags(t, args); err == nil {
			t.Errorf("%s: got no error, want one", args)
		}
	}
}

func TestEachAuthModeAcceptsOnlyItsCredentials(t *testing.T) {
	const tokens, certs = " --auth-tokens-file tokens", " --auth-client-certs certs --tls-client-ca ca"
	byToken, byCertificate := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRequest(http.MethodGet, "/", nil)
	byToken.Header.Set(auth.TokenHeader, fileToken)
	byCertificate.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: "ops"}}}}}
	for args, want := range map[string]string{
		"": "",
		"--auth tokens --auth-founding-file founding": "authenticated, stored users",
		"--auth tokens" + tokens:                      "authenticated, accepts nova, stored users, reserves nova, follows the file",
		"--auth tokens" + tokens + certs:              "authenticated, accepts nova, accepts ops, stored users, reserves nova, reserves ops, follows the file",
		"--auth certificates" + certs:                 "authenticated, accepts ops",
		"--auth certificates --rate-limit 1" + certs:  "authenticated, accepts ops, limited",
	} {
		c, err := applyAuthFlags(t, args)
		if err != nil {
			t.Fatalf("%s: got the error %v, want none", args, err)
		}
		var got []string
		note := func(fact string, holds bool) {
			if holds {
				got = append(got, fact)
			}
		}
		note("authenticated", c.Authenticated)
		for _, r := range []*http.Request{byToken, byCertificate, httptest.NewRequest(http.MethodGet, "/", nil)} {
			if c.Auth != nil {
				id, err := c.Auth.Authenticate(r)
				note("accepts "+id.User, err == nil)
			}
		}
		note("stored users", c.StoredUsers != nil)
		for _, name := range []string{"nova", "ops", "ann"} {
			note("reserves "+name, c.StoredUsers != nil && c.StoredUsers.OtherUsers(name) != "")
		}
		note("limited", c.Limit != nil)
		note("follows the file", c.TokensReloader != nil)
		if got := strings.Join(got, ", "); got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

func TestGuessesAreLimitedInEveryMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for args, guess := range map[string]string{
			"--auth tokens --auth-tokens-file tokens":       "tn_nova_%030d",
			"--auth keystone --auth-keystone-file keystone": "malformed %d", // is not sent to Keystone
		} {
			c, err := applyAuthFlags(t, args)
			if err != nil || c.Auth == nil || !c.Authenticated {
				t.Fatalf("%s: got the authenticator %v and the error %v, want an authenticated API", args, c.Auth, err)
			}
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			for i := range failedAttemptsBurst {
				r.Header.Set(auth.TokenHeader, fmt.Sprintf(guess, i))
				c.Auth.Authenticate(r)
			}
			r.Header.Set(auth.TokenHeader, fileToken)
			_, err = c.Auth.Authenticate(r)
			if e, ok := errors.AsType[*auth.Error](err); !ok || e.Status != http.StatusTooManyRequests {
				t.Errorf("%s: got %v after %d guesses, want status 429", args, err, failedAttemptsBurst)
			}
		}
	})
}
