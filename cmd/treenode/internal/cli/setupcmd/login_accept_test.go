package setupcmd

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/certs"
)

const thisHost = "00000000-0000-4000-8000-000000000001"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// namedTokens takes a token USER-valid… for that user's, and rejects all others.
type namedTokens struct{}

func (namedTokens) Authenticate(r *http.Request) (auth.Identity, error) {
	user, _, valid := strings.Cut(auth.Token(r), "-valid")
	if !valid {
		return auth.Identity{}, auth.Unauthenticated("no such token", "")
	}
	return auth.Identity{User: user, Project: "p", Roles: []string{"admin"}}, nil
}

// startCluster starts a cluster with namedTokens. It returns a function that makes the login with a token.
func startCluster(t *testing.T) func(token string) *login.Login {
	store := clienttest.New(t)
	handler := api.New(store.Node, api.Config{Auth: namedTokens{}})
	store.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(w, r) })
	return func(token string) *login.Login {
		user, _, _ := strings.Cut(token, "-")
		return &login.Login{Endpoints: []string{store.URL}, User: user, Token: token}
	}
}

// useNewAccount gives the test a home with the logins, of which the last is the latest. Its machine is thisHost.
func useNewAccount(t *testing.T, logins ...*login.Login) (home string) {
	t.Helper()
	home = t.TempDir()
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", dispatch.RunDirVariable} {
		t.Setenv(name, home)
	}
	check(t, devicelock.Dir(home).Publish(thisHost, nil, false))
	for _, l := range logins {
		check(t, l.Save())
	}
	return home
}

// storedTokens returns the tokens of the stored logins, the latest first.
func storedTokens(t *testing.T) string {
	t.Helper()
	all, err := login.LoadAll()
	check(t, err)
	var tokens []string
	for _, l := range all {
		tokens = append(tokens, l.Token)
	}
	return strings.Join(tokens, " ")
}

func TestAcceptChangesOnlyTheCallersLogin(t *testing.T) {
	here, elsewhere := startCluster(t), startCluster(t)
	ann := here("ann-valid")
	store, forget := loginRequest{Host: thisHost, Store: ann}, loginRequest{Host: thisHost, Forget: ann}
	ca, err := certs.NewAuthority("a test", time.Now().Add(time.Hour))
	check(t, err)
	withCA := func(l *login.Login) *login.Login {
		l.CA = string(ca.Cert)
		return l
	}
	storeWithCA := loginRequest{Host: thisHost, Store: withCA(here("ann-valid"))}
	type logins []*login.Login
	for name, test := range map[string]struct {
		stored  logins
		request loginRequest
		want    string
		fails   bool
	}{
		"the first login":             {nil, store, "ann-valid", false},
		"another machine's request":   {nil, loginRequest{Host: "another", Store: ann}, "", true},
		"a rejected token":            {nil, loginRequest{Host: thisHost, Store: here("ann-old")}, "", true},
		"a working login":             {logins{here("ann-valid2")}, store, "ann-valid2", false},
		"a replaced token":            {logins{here("ann-old")}, store, "ann-valid", false},
		"another user":                {logins{here("bob-valid")}, store, "bob-valid", true},
		"another user's old token":    {logins{here("bob-old")}, store, "bob-old", true},
		"another user's second login": {logins{here("bob-valid"), elsewhere("ann-valid2")}, store, "ann-valid2 bob-valid", true},
		"another user of the same CA": {logins{withCA(elsewhere("bob-valid"))}, storeWithCA, "bob-valid", true},
		"another cluster":             {logins{elsewhere("bob-valid")}, store, "bob-valid ann-valid", false},
		"forget":                      {logins{ann, elsewhere("ann-valid2")}, forget, "ann-valid2", false},
		"forget another user":         {logins{here("bob-valid")}, forget, "bob-valid", false},
		"forget on another machine":   {logins{ann}, loginRequest{Host: "another", Forget: ann}, "ann-valid", true},
	} {
		useNewAccount(t, test.stored...)
		err := accept(t, test.request)
		if got := storedTokens(t); got != test.want || (err != nil) != test.fails {
			t.Errorf("%s: got the tokens %q and the error %v, want %q and an error: %t", name, got, err, test.want, test.fails)
		}
	}
}

// accept handles a request as "login --accept" does.
func accept(t *testing.T, request loginRequest) error {
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetErr(io.Discard)
	return (&loginOptions{timeout: time.Minute}).handle(cmd, request)
}

func TestAcceptChangesOnlyTheCallersKey(t *testing.T) {
	home := useNewAccount(t)
	for _, step := range []struct {
		request loginRequest
		want    []string
	}{
		{loginRequest{Host: "another", Key: "ssh-ed25519 EVE", User: "eve"}, nil},
		{loginRequest{Host: thisHost, Key: "ssh-ed25519 ANN", User: "ann"}, []string{"ANN"}},
		{loginRequest{Host: thisHost, Key: "ssh-ed25519 BOB", User: "bob"}, []string{"ANN", "BOB"}},
		{loginRequest{Host: thisHost, Forget: &login.Login{User: "ann"}}, []string{"BOB"}},
	} {
		err := accept(t, step.request)
		text, _ := os.ReadFile(filepath.Join(home, ".ssh", "authorized_keys"))
		got := slices.DeleteFunc([]string{"ANN", "BOB", "EVE"}, func(key string) bool { return !bytes.Contains(text, []byte(key)) })
		if !slices.Equal(got, step.want) {
			t.Errorf("after %+v: got the keys %q and the error %v, want %q", step.request, got, err, step.want)
		}
	}
	t.Setenv(dispatch.RunDirVariable, t.TempDir())
	if err := accept(t, loginRequest{Key: "ssh-ed25519 EVE", User: "eve"}); err == nil {
		t.Error("a machine without an agent accepts a request that names no host, want an error")
	}
}

// fakeSSH records the requests to each machine in a file of the home. The machine "impostor" says that it is another
// one, and no machine accepts a login without a prompt.
const fakeSSH = `#!/bin/sh
for argument; do host=$command; command=$argument; done
case $command in *"login --accept") ;; *) echo "Permission denied" >&2; exit 255;; esac
[ "$host" = impostor ] && error="another machine"
while read -r request; do
	[ -z "$request" ] && continue
	echo "$request" >>"$HOME/$host"
	echo "treenode-submit-1 {\"error\":\"$error\"}"
done
`

func TestEverywhereSendsSecretsOnlyWhereTheyBelong(t *testing.T) {
	ann := startCluster(t)("ann-valid")
	c, err := ann.NewClient()
	check(t, err)
	defer c.Close()
	for name, id := range map[string]string{"this": thisHost, "genuine": "", "impostor": ""} {
		_, err := c.CreateProvider(t.Context(), client.CreateProvider{Name: name, UUID: id})
		check(t, err)
		_, err = c.AddTraits(t.Context(), name, []string{machinemark.ComputeNode})
		check(t, err)
	}
	programs := t.TempDir()
	t.Setenv("PATH", programs)
	for name, script := range map[string]string{"ssh": fakeSSH, "ssh-keygen": "#!/bin/sh\necho ssh-ed25519 ANN\n"} {
		check(t, os.WriteFile(filepath.Join(programs, name), []byte(script), 0o700))
	}
	for flag, want := range map[string]string{
		"--yes=false": "[genuine: token]", // nobody agrees to a key
		"--yes":       "[genuine: token genuine: key]",
		"--forget":    "[genuine: forget]",
	} {
		home := useNewAccount(t, ann)
		cmd := NewLogin()
		cmd.SetArgs([]string{"--everywhere", "--timeout", "1m", flag})
		cmd.SetIn(strings.NewReader("\n"))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		err := cmd.ExecuteContext(t.Context())
		var sent []string
		for _, host := range []string{"this", "genuine", "impostor"} {
			requests, _ := os.ReadFile(filepath.Join(home, host))
			for _, part := range [][2]string{{"token", ann.Token}, {"key", "ssh-ed25519 ANN"}, {"forget", `"forget"`}} {
				if strings.Contains(string(requests), part[1]) {
					sent = append(sent, host+": "+part[0])
				}
			}
		}
		if got := fmt.Sprint(sent); got != want || err == nil {
			t.Errorf("%s: got the requests %s and the error %v, want %s and an error", flag, got, err, want)
		}
		if got := storedTokens(t); got != ann.Token {
			t.Errorf("%s: got the tokens %q, want %q, so that the command can be repeated", flag, got, ann.Token)
		}
	}
}
