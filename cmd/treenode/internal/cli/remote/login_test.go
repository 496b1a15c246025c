package remote

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/certs"
)

func TestStoredLoginPrecedence(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("XDG_CONFIG_HOME", dir)
	for _, name := range LoginOverrides() {
		t.Setenv(name, "")
	}
	for _, name := range []string{"own", "other"} {
		ca, err := certs.NewAuthority("same name", time.Now().Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		os.WriteFile(name+".crt", ca.Cert, 0o600)
		os.WriteFile(name+".key", ca.Key, 0o600)
	}
	own, _ := os.ReadFile("own.crt")
	other, _ := os.ReadFile("other.crt")
	os.WriteFile("both.crt", append(other, own...), 0o600)
	if err := (login.Login{Endpoints: []string{"a:1", "b:1"}, CA: string(own), Token: "secret"}).Save(); err != nil {
		t.Fatal(err)
	}
	connect := func(t *testing.T, args string) (*Conn, error) {
		cmd := AddFlags(&cobra.Command{})
		cmd.SetContext(t.Context())
		if err := cmd.ParseFlags(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		return Connect(cmd, nil)
	}
	for _, c := range []struct {
		args, variable, value, endpoints string
		token                            bool
	}{
		{"", "", "", "a:1,b:1", true},
		{"--endpoint https://b:1/", "", "", "https://b:1/", true},
		{"--endpoint c:1 --cacert own.crt", "", "", "c:1", true},
		{"--endpoint c:1", "", "", "c:1", false},
		{"--endpoint https://c:1", "", "", "https://c:1", false},
		{"--endpoint a:1,c:1", "", "", "a:1,c:1", false},
		{"--endpoint c:1,a:1", "", "", "c:1,a:1", false},
		{"--endpoint http://a:1,b:1 --cacert own.crt --token-over-http", "", "", "http://a:1,b:1", false},
		{"--endpoint b:1,http://a:1 --cacert own.crt --token-over-http", "", "", "b:1,http://a:1", false},
		{"--endpoint c:1 --cacert other.crt", "", "", "c:1", false},
		{"--endpoint http://a:1 --cacert own.crt --token-over-http", "", "", "http://a:1", false},
		{"--cacert other.crt", "", "", "a:1,b:1", false},
		{"--cacert both.crt", "", "", "a:1,b:1", false},
		{"--cert own.crt --key own.key", "", "", "a:1,b:1", false},
		{"", cmdutil.TokenVariable, "mine", "a:1,b:1", false},
		{"", cmdutil.EndpointsVariable, "127.0.0.1:1", "127.0.0.1:1", false},
		{"", "OS_CLOUD", "missing", "http://" + DefaultEndpoint, false},
	} {
		t.Run(c.args+c.variable, func(t *testing.T) {
			if c.variable != "" {
				t.Setenv(c.variable, c.value)
			}
			s, err := connect(t, c.args)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			if got := strings.Join(s.Addresses, ","); got != c.endpoints || s.UsesLogin() != c.token {
				t.Errorf("endpoints %s, stored token %v; want %s, %v", got, s.UsesLogin(), c.endpoints, c.token)
			}
		})
	}

	t.Run("a new login trusts the given CA", func(t *testing.T) {
		s, err := connect(t, "--endpoint c:1 --cacert other.crt")
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if l, err := s.Login("ann", "new"); err != nil || l.CA != string(other) {
			t.Errorf("got the CA %q and the error %v, want %q", l.CA, err, other)
		}
	})

	t.Run("a token goes over HTTP only if allowed", func(t *testing.T) {
		t.Setenv(cmdutil.TokenVariable, "mine")
		for flag, want := range map[string]bool{"": false, "--token-over-http": true} {
			if _, err := connect(t, "--endpoint http://c:1 "+flag); (err == nil) != want {
				t.Errorf("with %q: got the error %v, want a connection: %t", flag, err, want)
			}
		}
	})

	t.Run("user add with broken OS variables", func(t *testing.T) {
		t.Setenv("OS_CLOUD", "missing")
		root, user, add := &cobra.Command{Use: "treenode"}, &cobra.Command{Use: "user"}, AddFlags(&cobra.Command{Use: "add"})
		root.AddCommand(user)
		user.AddCommand(add)
		if err := add.ParseFlags(nil); err != nil {
			t.Fatal(err)
		}
		if _, err := Connect(add, nil); err == nil || !strings.Contains(err.Error(), "unset OS_CLOUD") {
			t.Errorf("got %v, want no fallback to the default endpoint", err)
		}
	})

	os.WriteFile(filepath.Join(dir, "treenode", "login.json"), []byte("{"), 0o600)
	if _, err := connect(t, ""); err == nil || !strings.Contains(err.Error(), "login.json") {
		t.Errorf("corrupt login: %v", err)
	}
	if _, err := connect(t, "--endpoint c:1"); err != nil {
		t.Errorf("corrupt login, and a flag: %v", err)
	}
}
