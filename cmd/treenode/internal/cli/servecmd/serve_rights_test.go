package servecmd

import (
	"context"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
)

// Each protection is on by default, and only its own option turns it off.
func TestOnlyItsOptionRemovesAProtection(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("open.yaml", []byte("auth: noauth2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"":                            "",
		"--auth noauth2":              "stored users may be ignored",
		"--config open.yaml":          "stored users may be ignored",
		"--insecure-listen":           "insecure listeners",
		"--join-token-required=false": "no join token",
		"--metrics-for-all":           "public metrics",
		"--policy-mode open":          "open policy",
		"--trusted-proxies 127.0.0.1": "trusted proxy",
		"--pprof 127.0.0.1:0":         "profiles",
		"--cors-origin *":             "other origins",
	} {
		var c server.Config
		cmd := newServe(func(_ context.Context, config server.Config, _ bool) error {
			c = config
			return nil
		})
		cmd.SetErr(io.Discard)
		cmd.SetArgs(strings.Fields("--data-dir data --node-id n1 " + args))
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatalf("%s: got the error %v, want none", args, err)
		}
		var got []string
		for fact, holds := range map[string]bool{
			"stored users may be ignored": !c.AuthByDefault,
			"counts as authenticated":     c.Authenticated,
			"insecure listeners":          c.Insecure,
			"no join token":               !c.RequireJoinToken,
			"public metrics":              c.MetricsForAll,
			"open policy":                 c.Policy.Allows(policy.ReadProviders, auth.Identity{User: "ann", Project: "p"}, ""),
			"trusted proxy":               c.TrustedProxies.Trusts(netip.MustParseAddr("127.0.0.1")),
			"profiles":                    c.Pprof != "",
			"other origins":               len(c.CORSOrigins) > 0,
		} {
			if holds {
				got = append(got, fact)
			}
		}
		if got := strings.Join(got, ", "); got != want {
			t.Errorf("%q: got %q, want %q", args, got, want)
		}
	}
}
