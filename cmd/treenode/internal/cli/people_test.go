package cli

import (
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/slowtest"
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
	l.expect("bob", "claim list", 0, "notebook vision ida")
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

func TestTokenNewWarnsOfUnknownRoles(t *testing.T) {
	slowtest.Skip(t)
	for roles, warns := range map[string]bool{"user": false, "Admin,reader": false, "usr": true} {
		_, stderr, code := run(t, "", "token", "new", "--user", "ida", "--project", "vision", "--roles", roles)
		if code != 0 || strings.Contains(stderr, "warning") != warns {
			t.Errorf("--roles %s: exit code %d:\n%s", roles, code, stderr)
		}
	}
}
