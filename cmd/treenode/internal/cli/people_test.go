package cli

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/testing/slowtest"
	"github.com/treenode/treenode/transport/wire"
)

// lab runs commands as people with the role user, or as the administrator for the name "".
type lab struct {
	t      *testing.T
	store  *clienttest.Store
	caller atomic.Pointer[string]
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, store: furnished(t)}
	l.caller.Store(new(""))
	l.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if name := *l.caller.Load(); name != "" {
			r.Header.Set("X-Auth-Token", name+":vision")
			r.Header.Set("X-Roles", "user")
		}
		store.ServeHTTP(w, r)
	})
	return l
}

// expect runs a command and checks its exit code, and that its output has each of the strings.
func (l *lab) expect(name, line string, code int, want ...string) string {
	l.t.Helper()
	l.caller.Store(&name)
	defer l.caller.Store(new(""))
	stdout, stderr, got := run(l.t, "", append(strings.Fields(line), "--endpoint", l.store.URL)...)
	out := strings.Join(strings.Fields(stdout+stderr), " ")
	for _, w := range want {
		if !strings.Contains(out, w) {
			l.t.Errorf("%s: the output lacks %q:\n%s", line, w, stdout+stderr)
		}
	}
	if got != code {
		l.t.Errorf("%s: exit code %d, want %d:\n%s", line, got, code, stdout+stderr)
	}
	return stdout + stderr
}

func TestUsersChangeOnlyTheirOwnClaims(t *testing.T) {
	slowtest.Skip(t)
	l := newLab(t)
	l.expect("ida", "claim new node1_NUMA0:VCPU=1", cmdutil.ExitRejected, "add --for")
	l.expect("ida", "claim new node1_NUMA0:VCPU=1 --for 1h --user bob", cmdutil.ExitRejected, "leave out --user")
	l.expect("ida", "claim new node1_NUMA0:VCPU=1 --for 1h --name notebook", 0)
	l.expect("bob", "claim list", 0, "notebook", "vision ida")
	l.expect("bob", "find VCPU=1", 0)
	l.expect("bob", "claim release notebook", cmdutil.ExitRejected, "belongs to user ida")
	l.expect("bob", "claim extend notebook --for 1m", cmdutil.ExitRejected, "belongs to user ida")
	l.expect("bob", "limit set --user bob VCPU=9", cmdutil.ExitRejected, "ask an administrator")
	l.expect("ida", "claim extend notebook --for 2h", 0)
	l.expect("ida", "claim release notebook", 0)
}

func TestUserLimitCommands(t *testing.T) {
	slowtest.Skip(t)
	l := newLab(t)
	t.Setenv("TREENODE_USER", "ida") // must not turn a project's limit into a user's
	l.expect("", "limit set vision VCPU=9", 0, "limit of project vision", "check the spelling")
	l.expect("", "limit set --every-user VCPU=1,duration=2h", 0, "limit of every user: duration 2h")
	l.expect("", "limit set --user ida vcpu=2", 0, "limit of user ida: VCPU 2")
	l.expect("", "limit set vision duration=2h", cmdutil.ExitUsage, "--every-user")
	l.expect("", "limit set VCPU=1", cmdutil.ExitUsage, "--user")
	l.expect("ida", "claim new node1_NUMA0:VCPU=1 --for 3h", cmdutil.ExitRejected, "may last 2h", "Use --for 2h or less")
	l.expect("ida", "claim new node1_NUMA0:VCPU=2 --for 1h --name notebook", 0)
	l.expect("ida", "claim extend notebook --for 3h", cmdutil.ExitRejected, "limit_exceeded")
	l.expect("ida", "claim new node1_NUMA0:VCPU=1 --for 1h", cmdutil.ExitRejected, "user ida holds 2 of VCPU and may hold 2")
	l.expect("ida", "limit list --user ida", 0, "ida VCPU 2 2", "2h (default)")
	if out := l.expect("", "limit list -o json", 0, "vision"); strings.Contains(out, "ida") {
		t.Errorf("the default list has limits of users:\n%s", out)
	}
	l.expect("", "limit remove --user ida VCPU", 0)
	l.expect("ida", "limit list --user ida", 0, "ida VCPU 2 1 (default)")
}

func TestClaimsShowPersonAndCommand(t *testing.T) {
	l := newLab(t)
	const job = "c0000000-0000-4000-8000-00000000000a"
	c, err := client.New([]string{l.store.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Claim(t.Context(), client.ConsumerClaim{
		UUID: job, Allocations: []client.Allocation{{Provider: "node1_NUMA0", Resources: map[string]int64{"VCPU": 1}}},
		Details: &client.ConsumerDetails{Login: "eva", Host: "gpu-1", PID: 4242, Command: "python \x1b[2J.py"},
	})
	if err != nil {
		t.Fatal(err)
	}
	l.expect("", "limit set --user eva VCPU=0", 0)
	const label = `eva: python \x1b[2J.py`
	for _, line := range []string{"claim list", "tree", "drain node1_NUMA0 --dry-run"} {
		if out := l.expect("", line, 0, label); strings.Contains(out, job) || strings.Contains(out, "\x1b") {
			t.Errorf("%s shows the UUID or a control character:\n%s", line, out)
		}
	}

	file := filepath.Join(t.TempDir(), "export.jsonl")
	l.expect("", "export "+file, 0)
	copied := &lab{t: t, store: clienttest.New(t)}
	copied.expect("", "limit set --every-user VCPU=0", 0)
	copied.expect("", "import --file "+file, 0)
	copied.expect("", "claim show "+job, 0, "user eva", "4242 on gpu-1")
	copied.expect("", "limit list", 0, "every user VCPU - 0", "eva VCPU 0 0")
}

// claimByAPI claims one VCPU for an hour, without name and details.
func (l *lab) claimByAPI(uuid, user string) *client.Client {
	l.t.Helper()
	c, err := client.New([]string{l.store.URL})
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { c.Close() })
	claim := client.ConsumerClaim{UUID: uuid, User: user, Allocations: []client.Allocation{{Provider: "node1_NUMA0", Resources: map[string]int64{"VCPU": 1}}}}
	_, err = c.Txn(l.t.Context(), wire.Txn{Ops: []wire.Op{
		{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{claim}}}, {Hold: &wire.HoldConsumer{Consumer: uuid, ForSeconds: 3600}},
	}})
	if err != nil {
		l.t.Fatal(err)
	}
	return c
}

// newSmallLab returns a lab whose only provider has three VCPUs.
func newSmallLab(t *testing.T) *lab {
	l := &lab{t: t, store: clienttest.New(t)}
	l.expect("", "provider create node1_NUMA0", 0)
	l.expect("", "inventory set node1_NUMA0 VCPU=3", 0)
	return l
}

func TestClaimsWithoutCommandShowPerson(t *testing.T) {
	l := newSmallLab(t)
	const byAPI, server = "c0000000-0000-4000-8000-00000000000a", "d0000000-0000-4000-8000-00000000000b"
	l.claimByAPI(byAPI, "eva")
	l.claimByAPI(server, "8f3a1c0de4b94c7a9d2e5f6071829abc")
	byCommand := strings.Fields(l.expect("", "claim new node1_NUMA0:VCPU=1 --user bob --for 1h", 0))[1]
	for _, line := range []string{"claim list", "tree", "drain node1_NUMA0 --dry-run", "why VCPU=3"} {
		if out := l.expect("", line, 0, "eva (c0000000)", "bob ("+byCommand[:8]+")"); strings.Contains(out, byAPI) || strings.Contains(out, byCommand) {
			t.Errorf("%s shows a UUID:\n%s", line, out)
		}
	}
	l.expect("", "claim list", 0, server, "ID", " c0000000 ")
	l.expect("", "claim list --uuids", 0, byAPI, byCommand)
	if out := l.expect("", "why VCPU=3 -o json", 0, byAPI); strings.Contains(out, "eva") {
		t.Errorf("the JSON has the user of a claim without details:\n%s", out)
	}
}

func TestImportKeepsStartWithoutDetails(t *testing.T) {
	l := newSmallLab(t)
	const id = "c0000000-0000-4000-8000-00000000000a"
	source := l.claimByAPI(id, "eva")
	if out := l.expect("", "export", 0, `"version":2`); strings.Contains(out, "started_at") {
		t.Errorf("version 2 has a start:\n%s", out)
	}
	l.expect("", "limit set --every-user duration=2h", 0)
	file := filepath.Join(t.TempDir(), "export.jsonl")
	l.expect("", "export "+file, 0)
	copied := &lab{t: t, store: clienttest.New(t)}
	copied.expect("", "import --file "+file, 0)
	want, err := source.Consumer(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	var got wire.Consumer
	if err := json.Unmarshal([]byte(copied.expect("", "claim show -o json "+id, 0)), &got); err != nil {
		t.Fatal(err)
	}
	if !got.CreatedAt.Equal(want.CreatedAt) || got.Details != nil {
		t.Errorf("the copy began at %v and has the details %v, want %v and none", got.CreatedAt, got.Details, want.CreatedAt)
	}
}

func TestImportWritesNothingIfUserLimitsCannotBeRead(t *testing.T) {
	l := newSmallLab(t)
	l.expect("", "limit set --every-user duration=2h", 0)
	file := filepath.Join(t.TempDir(), "export.jsonl")
	l.expect("", "export "+file, 0)
	target := &lab{t: t, store: clienttest.New(t)}
	target.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/user-limits" {
			r.URL.Path = "/v1/unknown"
		}
		store.ServeHTTP(w, r)
	})
	target.expect("", "import --file "+file, cmdutil.ExitRejected, "there is no route")
	target.expect("", "provider show node1_NUMA0", cmdutil.ExitRejected)
}

func TestWhyShowsPersonAtProjectLimit(t *testing.T) {
	l := newSmallLab(t)
	const id = "c0000000-0000-4000-8000-00000000000a"
	c := l.claimByAPI(id, "eva")
	claim := client.ConsumerClaim{UUID: id, User: "eva", Project: "ml", Allocations: []client.Allocation{{Provider: "node1_NUMA0", Resources: map[string]int64{"VCPU": 1}}}}
	if _, err := c.Claim(t.Context(), claim); err != nil {
		t.Fatal(err)
	}
	l.expect("", "limit set ml VCPU=1", 0)
	l.expect("", "why VCPU=1 --project ml", 0, "1 by eva (c0000000)")
}

func TestFindSuggestsClaimThatRoleAllows(t *testing.T) {
	l := newLab(t)
	for user, wantEnd := range map[string]bool{"ida": true, "": false} {
		_, rest, _ := strings.Cut(l.expect(user, "find VCPU=1", 0), "To claim the first:\n  treenode ")
		command, _, _ := strings.Cut(rest, "\n")
		if got := strings.Contains(command, "--for"); got != wantEnd {
			t.Errorf("as %q: %q has --for: %v, want %v", user, command, got, wantEnd)
		}
		l.expect(user, command, 0)
	}
	l.expect("", "limit set --every-user duration=20m", 0)
	l.expect("bob", "find VCPU=1", 0, "treenode claim new --for 20m ")
}

func TestSearchesNoteUserLimits(t *testing.T) {
	l := newLab(t)
	l.expect("", "limit set --every-user VCPU=2,duration=2h", 0)
	l.expect("ida", "claim new node1_NUMA0:VCPU=1 --for 1h", 0)
	for _, command := range []string{"find", "why"} {
		l.expect("ida", command+" VCPU=2", 0, "your limit allows 1 more of VCPU, not 2")
		for _, c := range [][2]string{{"ida", " VCPU=1"}, {"ida", " VCPU=2 -o json"}, {"bob", " VCPU=2"}, {"", " VCPU=3"}} {
			if out := l.expect(c[0], command+c[1], 0); strings.Contains(out, "your limit") {
				t.Errorf("%s%s as %q:\n%s", command, c[1], c[0], out)
			}
		}
	}
	// An administrator's claims are not made under the user's name.
	l.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Auth-Token", "ida:vision")
		r.Header.Set("X-Roles", "user,admin")
		store.ServeHTTP(w, r)
	})
	if out := l.expect("", "find VCPU=2", 0); strings.Contains(out, "your limit") {
		t.Errorf("as user and admin:\n%s", out)
	}
}

func TestSearchesNoteReservations(t *testing.T) {
	l := newLab(t)
	for _, line := range []string{
		"provider create big", "provider create big-gpus --parent big", "inventory set big-gpus PGPU=2", "provider create small", "inventory set small PGPU=1",
	} {
		l.expect("", line, 0)
	}
	queue := wire.Queue{Claims: []wire.QueuedClaim{{ID: "a1"}, {ID: "a2", Machine: "big"}}}
	l.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/queue" {
			store.ServeHTTP(w, r)
		} else if err := json.NewEncoder(w).Encode(queue); err != nil {
			t.Error(err)
		}
	})
	const note = "big is reserved for a waiting claim"
	for _, line := range []string{"find PGPU=1", "why PGPU=1", "claim new --dry-run --find PGPU=2", "claim new --dry-run big-gpus:PGPU=1"} {
		l.expect("", line, 0, note)
	}
	for _, line := range []string{"find PGPU=1 --below small", "find PGPU=1 -o json", "claim new --dry-run small:PGPU=1"} {
		if out := l.expect("", line, 0); strings.Contains(out, note) {
			t.Errorf("%s printed\n%s\nwant it without %q", line, out, note)
		}
	}
}

func TestTokenNewWarnsOfUnknownRoles(t *testing.T) {
	for roles, warns := range map[string]bool{"user": false, "Admin,reader": false, "usr": true} {
		_, stderr, code := run(t, "", "token", "new", "--user", "ida", "--project", "vision", "--roles", roles)
		if code != 0 || strings.Contains(stderr, "warning") != warns {
			t.Errorf("--roles %s: exit code %d:\n%s", roles, code, stderr)
		}
	}
}
