package cli

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

// The user is locked out before their jobs stop, and a job keeps its claim until it gives it back. Other users keep
// everything, and so does a new user of the same name.
func TestRemovalLocksOutFirstAndWaitsForJobs(t *testing.T) {
	u, ctx := newUserStore(t), t.Context()
	admin, err := client.New([]string{u.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	check(admin.Populate(ctx, wire.PopulateProvider{Name: "host", Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}}))
	claim := func(user, id string, hasJob bool) string {
		consumer := jobid.Submitted.Mark(jobid.Consumer(id, ""))
		args := []string{"claim", "replace", consumer, "host:VCPU=1", "--user", user}
		if !hasJob {
			u.do(cmdutil.ExitOK, args...) // the command would wait for a job on a timed claim
			return consumer
		}
		u.do(cmdutil.ExitOK, append(args, "--for", "1h")...)
		check(admin.Txn(ctx, wire.Txn{Ops: []wire.Op{
			{Hold: &wire.HoldConsumer{Consumer: consumer, LeaseSeconds: 600}},
			{StartJob: &wire.StartJob{Job: wire.JobSpec{ID: id, User: user}, Consumer: consumer, Machine: "host"}},
		}}))
		return consumer
	}
	wantClaims := func(when string, want ...string) {
		t.Helper()
		page, err := admin.ConsumersOfPage(ctx, client.ConsumerFilter{}, 10, "")
		var got []string
		for _, c := range page.Consumers {
			got = append(got, c.UUID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the claims %q and the error %v, want %q", when, got, err, want)
		}
	}
	annToken, bobToken, newToken := u.add("ann"), u.add("bob"), usertoken.New()
	first, plain, last := claim("ann", "a0000001", true), claim("ann", "a0000002", false), claim("ann", "a0000003", true)
	bobs := claim("bob", "b0000001", true)

	u.do(cmdutil.ExitOK, "user", "remove", "ann", "--release", "--dry-run")
	u.wantValid("after a dry run", annToken, true)
	wantClaims("after a dry run", first, plain, last, bobs)

	// The jobs stop when the command first asks for one of their claims.
	stopJobs := sync.OnceFunc(func() {
		u.wantValid("while the jobs stop", annToken, false)
		wantClaims("while the jobs stop", first, last, bobs)
		check(admin.Release(ctx, first, last))
		check(admin.AddUser(client.WithNewToken(ctx, newToken), client.NewUser{Name: "ann"}))
	})
	u.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
		if _, id, _ := strings.Cut(r.URL.Path, "/v1/consumers/"); r.Method == http.MethodGet && (id == first || id == last) {
			stopJobs()
		}
		u.handler.ServeHTTP(w, r)
	})
	u.do(cmdutil.ExitOK, "user", "remove", "ann", "--release")
	wantClaims("afterwards", bobs)
	u.wantValid("the token of bob", bobToken, true)
	u.wantValid("the token of the ann who was added while the jobs stopped", newToken, true)
}

// An administrator who removes themselves needs their rights until their jobs have stopped.
func TestOwnRemovalLocksOutLast(t *testing.T) {
	u, ctx := newUserStore(t), t.Context()
	u.do(cmdutil.ExitOK, "user", "add", "bob", "--roles", "admin")
	admin := directClient(t, u.Store)
	if _, err := admin.Populate(ctx, wire.PopulateProvider{Name: "host", Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}}); err != nil {
		t.Fatal(err)
	}
	job := wire.JobSpec{ID: "a0000001", User: "olga"}
	consumer := jobid.Submitted.Mark(jobid.Consumer(job.ID, ""))
	u.do(cmdutil.ExitOK, "claim", "replace", consumer, "host:VCPU=1", "--user", job.User, "--for", "1h")
	_, err := admin.Txn(ctx, wire.Txn{Ops: []wire.Op{
		{Hold: &wire.HoldConsumer{Consumer: consumer, LeaseSeconds: 600}},
		{StartJob: &wire.StartJob{Job: job, Consumer: consumer, Machine: "host"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	// The job stops when the command first asks for its claim.
	var stopped atomic.Bool
	u.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Path == "/v1/consumers/"+consumer && !stopped.Swap(true) {
			if _, err := admin.Release(ctx, consumer); err != nil {
				t.Error(err)
			}
		}
		u.handler.ServeHTTP(w, r)
	})
	u.do(cmdutil.ExitOK, "user", "remove", "olga", "--release")
	if users := u.Node.View().Tree.NumUsers(); users != 1 || !stopped.Load() {
		t.Errorf("got %d users and a wait for the job: %t, want only bob and a wait", users, stopped.Load())
	}
}
