package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/transport/wire"
)

// callAs makes all further requests come from a user, given as user:project, with a role.
func callAs(n *clienttest.Store, user, role string) {
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Auth-Token", user)
		r.Header.Set("X-Roles", role)
		store.ServeHTTP(w, r)
	})
}

// leaseFor makes a claim that is like a job's, for the user eva.
func leaseFor(t *testing.T, n *clienttest.Store, forSeconds int) {
	t.Helper()
	succeed(t, n, "txn", "-f", applied(t, fmt.Sprintf(`{"ops": [
		{"claim": {"consumers": [{"uuid": %[1]q, "user": "eva", "allocations": [{"provider": "node1_NUMA0", "resources": {"VCPU": 1}}]}]}},
		{"hold": {"consumer": %[1]q, "lease_seconds": 600, "for_seconds": %[2]d}}]}`, uuidB, forSeconds)))
}

// An administrator's claims may have no user. Other people can have the same login name.
func TestReleaseMineEndsWhatStatusLists(t *testing.T) {
	n := furnished(t)
	succeed(t, n, "apply", "-f", applied(t, "providers: [{name: h, inventories: {PGPU: 2}}]"))
	callAs(n, "root:ops", "admin")
	succeed(t, n, "claim", "new", "h:PGPU=1", "--name", "timed", "--for", "1h")
	succeed(t, n, "claim", "new", "h:PGPU=1", "--name", "endless")
	for _, c := range []struct {
		user, role, want string
		listed           bool
	}{
		{"ann:lab", "user", "released 0 claims of ann\n", false},
		{"root:ops", "admin", "released 1 claim of root\nkept 1 claim without an end", true},
	} {
		callAs(n, c.user, c.role)
		if out := succeed(t, n, "status", "--mine"); strings.Contains(out, "timed") != c.listed {
			t.Errorf("%s: got %q, want the claim listed: %v", c.user, out, c.listed)
		}
		if out := succeed(t, n, "claim", "release", "--mine"); !strings.Contains(out, c.want) {
			t.Errorf("%s: got %q, want %q in it", c.user, out, c.want)
		}
	}
}

func TestReleaseAllWithoutTheRightToListProcesses(t *testing.T) {
	n := furnished(t)
	leaseFor(t, n, 0)
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/unclaimed" {
			clienttest.Refuse(wire.CodeForbidden)(store, w, r)
		} else {
			store.ServeHTTP(w, r)
		}
	})
	if out := succeed(t, n, "claim", "release", "--user", "eva"); !strings.Contains(out, "released 1 claim") {
		t.Errorf("got %q, want one claim released", out)
	}
}

func TestReleaseOfJobHasNoUndo(t *testing.T) {
	for _, forSeconds := range []int{0, 3600} {
		n := furnished(t)
		leaseFor(t, n, forSeconds)
		if out := succeed(t, n, "claim", "release", uuidB); strings.Contains(out, "undo") {
			t.Errorf("got %q, want no undo", out)
		}
	}
}

func TestNewDurationSaysThatJobsKeepTheirEnd(t *testing.T) {
	n := furnished(t)
	succeed(t, n, "limit", "set", "--every-user", "duration=1h")
	leaseFor(t, n, 0)
	for _, line := range []string{"set --user eva duration=5h", "set --every-user duration=5h", "remove --user eva duration"} {
		_, errs, _ := run(t, "", strings.Fields("limit "+line+" --endpoint "+n.URL)...)
		if want := "does not move the end of 1 running job"; !strings.Contains(errs, want) {
			t.Errorf("limit %s: got %q, want %q in it", line, errs, want)
		}
	}
}

func TestUndoAfterChangeOfProject(t *testing.T) {
	n := furnished(t)
	callAs(n, "ann:old", "user")
	succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=1", "--name", "nb", "--for", "1h")
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Auth-Token", "ann:new")
		r.Header.Set("X-Roles", "user")
		if r.URL.Path != "/v1/whoami" { // a stored user may release in every project
			r.Header.Set("X-Auth-Token", "ann:old")
		}
		store.ServeHTTP(w, r)
	})
	_, line, _ := strings.Cut(succeed(t, n, "claim", "release", "nb"), "To undo it:\n  treenode ")
	line, _, _ = strings.Cut(line, "\n")
	callAs(n, "ann:new", "user")
	succeed(t, n, strings.Fields(line)...)
}

func TestStatusListsClaimsWithoutAGPU(t *testing.T) {
	n := furnished(t)
	callAs(n, "ann:lab", "user")
	succeed(t, n, "claim", "new", "node1_NUMA0:VCPU=2", "--name", "build", "--for", "1h")
	hasInOrder(t, succeed(t, n, "status", "--mine"), "Without a GPU:", "VCPU=2", "ann", "in 1h", "build")
	for _, line := range []string{"status", "status --user bob", "status --mine --idle"} {
		if out := succeed(t, n, strings.Fields(line)...); strings.Contains(out, "build") {
			t.Errorf("%s: got %q, want no timed claim of ann", line, out)
		}
	}
	hasInOrder(t, succeed(t, n, "claim", "release", "--mine"), "released 1 claim")
}

// "treenode status" does not list these claims, because they have no GPU.
func TestReleaseAllCountsKeptClaims(t *testing.T) {
	n := furnished(t)
	succeed(t, n, "apply", "-f", applied(t, "providers: [{name: h, inventories: {VCPU: 30}}]"))
	for range 21 {
		succeed(t, n, "claim", "new", "h:VCPU=1", "--project", "lab", "--user", "eva")
	}
	out := succeed(t, n, "claim", "release", "--user", "eva")
	for _, want := range []string{"kept 21 claims without an end", "| xargs -n 500 treenode claim release"} {
		if !strings.Contains(out, want) {
			t.Errorf("got %q, want %q in it", out, want)
		}
	}
}
