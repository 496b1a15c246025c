package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// userStore is a store with stored users, whose administrator olga is logged in.
type userStore struct {
	*clienttest.Store
	t       *testing.T
	handler http.Handler
}

func newUserStore(t *testing.T) *userStore {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	u := &userStore{Store: clienttest.New(t), t: t}
	u.handler = api.New(u.Node, api.Config{Auth: u, OtherUsers: func(string) string { return "" }})
	u.onWrite(nil)
	line, _ := u.do(cmdutil.ExitOK, "user", "add", "olga", "--roles", "admin", "--endpoint", u.URL)
	if _, errs, code := run(t, line, "login"); code != cmdutil.ExitOK {
		t.Fatalf("login: got exit code %d, want 0: %s", code, errs)
	}
	return u
}

// Authenticate takes a request without a token for the administrator's.
func (u *userStore) Authenticate(r *http.Request) (auth.Identity, error) {
	if auth.Token(r) == "" {
		return *auth.Admin(), nil
	}
	user, ok := u.Node.View().Tree.UserByToken(usertoken.Sum(auth.Token(r)))
	if !ok {
		return auth.Identity{}, auth.Unauthenticated("no such token", "")
	}
	return auth.Identity{User: user.Name, Project: user.Project, Roles: user.Roles}, nil
}

// onWrite applies faults to the next writes, and the last one to everything that follows. A nil fault
// lets requests pass.
func (u *userStore) onWrite(faults ...clienttest.Fault) {
	queue, last := make(chan clienttest.Fault, len(faults)), faults[len(faults)-1]
	for _, f := range faults[:len(faults)-1] {
		queue <- f
	}
	u.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
		var fault clienttest.Fault
		switch {
		case len(queue) == 0:
			fault = last
		case r.Method != http.MethodGet && (strings.Contains(r.URL.Path, "/users") || strings.Contains(r.URL.Path, "/join-tokens")):
			fault = <-queue
		}
		if fault == nil {
			u.handler.ServeHTTP(w, r)
		} else {
			fault(u.handler, w, r)
		}
	})
}

// unknown runs a command whose write meets fault, and whose outcome stays unknown. It returns the token.
func (u *userStore) unknown(fault clienttest.Fault, args ...string) string {
	u.t.Helper()
	u.onWrite(fault, clienttest.Refuse(wire.CodeForbidden))
	defer u.onWrite(nil)
	out, _ := u.do(cmdutil.ExitUnknown, args...)
	return u.tokenIn(out)
}

func (u *userStore) do(want int, args ...string) (stdout, stderr string) {
	u.t.Helper()
	out, errs, code := run(u.t, "", args...)
	if code != want {
		u.t.Fatalf("%q: got exit code %d, want %d\n%s%s", args, code, want, out, errs)
	}
	return out, errs
}

func (u *userStore) add(args ...string) string {
	u.t.Helper()
	out, _ := u.do(cmdutil.ExitOK, append([]string{"user", "add"}, args...)...)
	return u.tokenIn(out)
}

func (u *userStore) tokenIn(output string) string {
	if l, err := login.Parse(output); err == nil {
		return l.Token
	}
	return strings.TrimSpace(output)
}

func (u *userStore) wantValid(what, token string, want bool) {
	u.t.Helper()
	if _, got := u.Node.View().Tree.UserByToken(usertoken.Sum(token)); got != want {
		u.t.Errorf("%s: got valid %v, want %v", what, got, want)
	}
}

func TestUserAddCanBeRepeated(t *testing.T) {
	u := newUserStore(t)
	for name, fault := range map[string]clienttest.Fault{"ann": clienttest.LostAnswer, "bob": clienttest.LostRequest} {
		first := u.unknown(fault, "user", "add", name)
		if second := u.add(name); second != first {
			t.Errorf("%s: the repetition printed %q, want %q", name, second, first)
		}
		u.wantValid(name, first, true)
		u.do(cmdutil.ExitFailure, "user", "add", name)
	}

	stolen := u.unknown(clienttest.LostAnswer, "user", "add", "ann", "--new-token")
	u.wantValid("the token of a later --new-token", u.add("ann", "--new-token"), true)
	u.wantValid("the token that it replaced", stolen, false)

	revoked := u.unknown(clienttest.LostAnswer, "user", "add", "eve", "--ci")
	u.do(cmdutil.ExitOK, "user", "remove", "eve")
	u.wantValid("the token of a user who is added again", u.add("eve", "--ci"), true)
	u.wantValid("the removed user's token", revoked, false)

	delayed := make(chan *http.Request, 1)
	u.unknown(func(h http.Handler, w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		late := httptest.NewRequest(r.Method, r.URL.String(), bytes.NewReader(body))
		late.Header = r.Header.Clone()
		delayed <- late
		clienttest.LostRequest(h, w, r)
	}, "user", "add", "bob", "--new-token")
	token := u.add("bob", "--new-token")
	u.handler.ServeHTTP(httptest.NewRecorder(), <-delayed)
	u.wantValid("after the first request has arrived late", token, true)

	if left, _ := filepath.Glob(filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "treenode", "pending*")); len(left) > 0 {
		t.Errorf("got the files %q, want none once all commands have finished", left)
	}
}

// Otherwise the new token would have other rights than the command names.
func TestUserAddIssuesNoTokenWithOtherRights(t *testing.T) {
	u := newUserStore(t)
	u.add("ann", "--project", "vision", "--roles", "user,reader")
	for _, flags := range []string{"--project speech", "--system", "--roles user", "--roles user,admin"} {
		u.do(cmdutil.ExitFailure, strings.Fields("user add ann --ci "+flags)...)
	}
	u.add("ann", "--ci", "--project", "vision", "--roles", "user,reader") // fails if one of the others has issued that token
	u.add("watch", "--system", "--roles", "reader")
	u.add("watch", "--system", "--ci")
}

// The token that an unfinished command has kept is only for its own user and its own name.
func TestPendingTokenGoesToNobodyElse(t *testing.T) {
	u := newUserStore(t)
	pending := u.unknown(clienttest.LostAnswer, "user", "add", "ann")
	for _, args := range [][]string{{"bob"}, {"ann", "--ci"}} {
		if u.add(args...) == pending {
			t.Errorf("%q: got the default token of ann, want a new one", args)
		}
	}
	if got := u.add("ann"); got != pending {
		t.Errorf("the repetition printed %q, want %q", got, pending)
	}
}

func TestReplacingOnesOwnToken(t *testing.T) {
	u := newUserStore(t)
	stored, err := login.Load()
	if err != nil {
		t.Fatal(err)
	}
	line, _ := stored.Line()
	adminLogin := writeTestFile(t, filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "treenode", "cluster", "admin.login"), line)

	u.onWrite(clienttest.LostAnswer, nil) // the retry is rejected, since it has the old token
	u.add("olga", "--new-token")
	u.do(cmdutil.ExitOK, "user", "list")

	token := u.unknown(clienttest.LostAnswer, "user", "add", "olga", "--new-token")
	u.do(cmdutil.ExitRejected, "user", "list")
	if again := u.add("olga", "--new-token"); again != token {
		t.Errorf("the repetition printed %q, want %q", again, token)
	}
	u.do(cmdutil.ExitOK, "user", "list")
	text, _ := os.ReadFile(adminLogin)
	u.wantValid("admin.login", u.tokenIn(string(text)), true)
}

// The endpoint of the command may stay unreachable.
func TestLineAfterAnUnknownOutcomeHasTheLoginsEndpoints(t *testing.T) {
	u := newUserStore(t)
	stored, err := login.Load()
	if err != nil {
		t.Fatal(err)
	}
	stored.Endpoints = append(stored.Endpoints, "http://other.invalid")
	if err := stored.Save(); err != nil {
		t.Fatal(err)
	}
	u.onWrite(clienttest.LostAnswer, clienttest.Refuse(wire.CodeForbidden))
	out, _ := u.do(cmdutil.ExitUnknown, "user", "add", "olga", "--new-token", "--endpoint", u.URL)
	if got, err := login.Parse(out); err != nil || !slices.Equal(got.Endpoints, stored.Endpoints) {
		t.Errorf("got the endpoints %q, %v; want %q", got.Endpoints, err, stored.Endpoints)
	}
}

func TestUserCommandsPointOutSurprises(t *testing.T) {
	u := newUserStore(t)
	u.add("ann", "--project", "vision")
	u.add("builder", "--ci")
	u.add("gone")
	tokens := filepath.Join(t.TempDir(), "tokens.yaml")
	for _, line := range []string{
		"provider create host", "inventory set host VCPU=8", "claim new --name left-behind --user gone host:VCPU=1", "limit set --user gone VCPU=4,duration=2h",
		"limit set speech VCPU=4", "user remove gone", "token new --user nova --project service --roles service --file " + tokens,
	} {
		u.do(cmdutil.ExitOK, strings.Fields(line)...)
	}
	for _, c := range []struct {
		line string // with commas between the arguments
		code int
		want []string
	}{
		{"user,add,builder,--new-token", cmdutil.ExitUsage, []string{"Their tokens are: ci"}},
		{"user,add,ann,--new-token,--ci", cmdutil.ExitUsage, []string{"Their tokens are: default"}},
		{"user,add,builder,--token-name,CI", 0, []string{`"CI" looks like "ci"`, "stay valid: ci"}},
		{"user,add,Ann", 0, []string{`"Ann" looks like "ann"`}},
		{"user,add,GONE", 0, []string{`"GONE" looks like "gone"`}},
		{"user,add,max,--project,vision ", 0, []string{`"vision " looks like "vision"`}},
		{"user,add,pia,--project, new", 0, []string{"leading or trailing spaces"}},
		{"user,set,pia,--project,Speech", 0, []string{`"Speech" looks like "speech"`}},
		{"user,add,gone", 0, []string{"inherits the claims", "left-behind", "inherits the limits", "VCPU=4", "duration=2h"}},
		{"user,add,eva,--project,default", 0, nil},
		{"token,new,--user,Nova,--project,service ,--roles,service,--file," + tokens, 0, []string{`"Nova" looks like "nova"`, `"service " looks like`}},
	} {
		_, errs := u.do(c.code, strings.Split(c.line, ",")...)
		for _, want := range c.want {
			if !strings.Contains(errs, want) {
				t.Errorf("%s: got %q, want %q in it", c.line, errs, want)
			}
		}
		if c.want == nil && strings.Contains(errs, "warning") {
			t.Errorf("%s: got %q, want no warning", c.line, errs)
		}
	}
}

func TestRedirectedTokens(t *testing.T) {
	u := newUserStore(t)
	tokens := filepath.Join(t.TempDir(), "tokens.yaml")
	tokenNew := "token new --user nova --project service --roles service"
	for _, line := range []string{"user add ann", "user add ann --ci -o json", "cluster token new", tokenNew, tokenNew + " --file " + tokens} {
		f, err := os.Create(filepath.Join(t.TempDir(), "out"))
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Chmod(0o644); err != nil {
			t.Fatal(err)
		}
		stderr := io.Discard
		if line == tokenNew {
			stderr = f
		}
		code := Main(strings.Fields(line), strings.NewReader(""), f, stderr)
		if info, err := f.Stat(); err != nil || code != cmdutil.ExitOK || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: got exit code %d and %v, %v; want a file with mode 0600", line, code, info, err)
		}
		f.Close()
	}

	_, broken := io.Pipe()
	broken.Close()
	before, _ := os.ReadFile(tokens)
	for _, line := range []string{"user add bob", tokenNew + " --file " + tokens} {
		if Main(strings.Fields(line), strings.NewReader(""), broken, io.Discard) == cmdutil.ExitOK {
			t.Errorf("%s: got success, want a failure if the token cannot be printed", line)
		}
	}
	u.wantValid("the token that could not be printed at first", u.add("bob"), true)
	if after, _ := os.ReadFile(tokens); !bytes.Equal(after, before) {
		t.Errorf("got the tokens file\n%s\nwant it unchanged", after)
	}
	if token := u.unknown(clienttest.LostAnswer, "cluster", "token", "new"); !strings.HasPrefix(token, "tnj-") {
		t.Errorf("after an unknown outcome: got %q, want a join token", token)
	}
}
