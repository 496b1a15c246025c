package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

// endable is a job or a claim that a command may end. Its ID begins with the initial of its person, and has a digit that
// tells its kind.
type endable struct {
	id, name, user, login string
	// host is empty for a waiting job. A claim with a lease is a running job's.
	host              string
	lease, forSeconds int64
	// expired is set for a job that runs on after its lease has run out.
	expired bool
}

var endables = []endable{
	{id: "a1000000", name: "train", user: "ann", host: "h1", lease: 600},
	{id: "a2000000", name: "plot", user: "ann", host: "h2", lease: 600},
	{id: "a3000000", name: "train", user: "ann"},
	{id: "a4000000", user: "ann", host: "h1", forSeconds: 3600},
	{id: "a5000000", login: "ann", host: "h2", forSeconds: 3600},
	{id: "a6000000", user: "ann", host: "h1"},
	{id: "a7000000", user: "ann", host: "h1", lease: 600, expired: true},
	{id: "a8000000", login: "ann", host: "h2", lease: 600, expired: true},
	{id: "b1000000", name: "train", user: "bob", login: "ann", host: "h1", lease: 600},
	{id: "b3000000", name: "train", user: "bob"},
	{id: "b5000000", login: "bob", host: "h1", forSeconds: 3600},
	{id: "b7000000", user: "bob", login: "ann", host: "h1", lease: 600, expired: true},
}

// ops returns the operations that add a claim, and its job if it has one.
func (e endable) ops(job wire.JobSpec) []wire.Op {
	consumer := consumerOfID(e.id)
	claim := wire.ConsumerClaim{UUID: consumer, Project: "lab", User: e.user, Allocations: []wire.Allocation{{Provider: e.host, Resources: map[string]int64{"VCPU": 1}}}}
	if e.login != "" {
		claim.Details = &wire.ConsumerDetails{Login: e.login}
	}
	ops := []wire.Op{{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{claim}}}}
	if e.lease+e.forSeconds > 0 {
		ops = append(ops, wire.Op{Hold: &wire.HoldConsumer{Consumer: consumer, LeaseSeconds: e.lease, ForSeconds: e.forSeconds}})
	}
	if e.lease > 0 {
		ops = append(ops, wire.Op{StartJob: &wire.StartJob{Job: job, Consumer: consumer, Machine: e.host}})
	}
	return ops
}

// isEnded reports whether a job or a claim is canceled or gone.
func (e endable) isEnded(t *testing.T, c *client.Client) bool {
	t.Helper()
	if e.host == "" || e.expired {
		list, err := c.Jobs(t.Context(), wire.JobQuery{Jobs: []string{e.id}})
		if err != nil || len(list.Jobs) != 1 {
			t.Fatalf("got the jobs %+v and the error %v, want job %s", list.Jobs, err, e.id)
		}
		return list.Jobs[0].State == wire.JobCanceled || list.Jobs[0].Stopping
	}
	claim, err := c.DescribeClaim(t.Context(), consumerOfID(e.id), "")
	if err != nil && client.CodeOf(err) != wire.CodeConsumerNotFound {
		t.Fatal(err)
	}
	return err != nil || claim.Hold.CanceledBy != ""
}

func addEndables(t *testing.T, store *clienttest.Store, c *client.Client) {
	t.Helper()
	var expiring, ops []wire.Op
	reports := map[string][]wire.UnclaimedUse{}
	for _, host := range []string{"h1", "h2"} {
		if _, err := c.Populate(t.Context(), client.PopulateProvider{Name: host, Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}}); err != nil {
			t.Fatal(err)
		}
	}
	for i, e := range endables {
		job := wire.JobSpec{ID: e.id, Name: e.name, Project: "lab", User: e.user, Login: e.login}
		if e.expired {
			expiring = append(expiring, e.ops(job)...)
			reports[e.host] = append(reports[e.host], wire.UnclaimedUse{Job: true, Consumer: consumerOfID(e.id), PID: int64(100 + i)})
		} else if e.host != "" {
			ops = append(ops, e.ops(job)...)
		} else if _, err := c.SubmitJob(t.Context(), job); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.Txn(t.Context(), wire.Txn{Ops: expiring})
	if err := errors.Join(err, store.EndHolds()); err != nil {
		t.Fatal(err)
	}
	for host, uses := range reports {
		if err := c.ReportUnclaimedAsOf(t.Context(), host, uses, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Txn(t.Context(), wire.Txn{Ops: ops}); err != nil {
		t.Fatal(err)
	}
}

// The caller is the administrator bob, so only the command's own selection spares a job.
func TestCommandsEndExactlyWhatTheySelect(t *testing.T) {
	for name, value := range map[string]string{"TREENODE_USER": "ann", "TREENODE_BELOW": "h2", "TREENODE_YES": "true"} {
		t.Setenv(name, value) // no variable may change a selection, or confirm it
	}
	for _, c := range []struct {
		command, want string
		code          int
	}{
		{command: "claim release --user ann", want: "a1 a2 a3 a4 a5 a7 a8"},
		{command: "claim release --user ann --waiting", want: "a3"},
		{command: "claim release --user ann --dry-run"},
		{command: "claim release", code: cmdutil.ExitUsage},
		{command: "claim release --mine", want: "b1 b3 b7"},
		{command: "claim release a1000000 b5000000 a6000000", want: "a1 a6 b5"},
		{command: "cancel --user ann train --state running --yes", want: "a1"},
		{command: "cancel --user ann a1000000 b1000000 --yes", code: cmdutil.ExitUsage},
		{command: "cancel --user ann --yes", want: "a1 a2 a3 a7 a8"},
		{command: "cancel --user ann", code: cmdutil.ExitUsage},
		{command: "cancel train", want: "b1 b3"},
		{command: "cancel --below h1 --yes", want: "a1 a7 b1 b7"},
		{command: "cancel --below h1 --user ann --yes", want: "a1 a7"},
		{command: "cancel --below h1 --mine --yes", want: "b1 b7"},
	} {
		store := clienttest.New(t)
		admin := directClient(t, store)
		addEndables(t, store, admin)
		callAs(store, "bob:lab", "admin")
		out, errs, code := run(t, "", strings.Fields(c.command+" --endpoint "+store.URL)...)
		var ended []string
		for _, e := range endables {
			if e.isEnded(t, admin) {
				ended = append(ended, e.id[:2])
			}
		}
		if code != c.code || !slices.Equal(ended, strings.Fields(c.want)) {
			t.Errorf("%s: got exit code %d and the end of %q, want %d and %q\n%s%s", c.command, code, ended, c.code, c.want, out, errs)
		}
	}
}

// directClient returns an administrator's client that calls the store without a connection.
func directClient(t *testing.T, store *clienttest.Store) *client.Client {
	t.Helper()
	c, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// storeWithClaims returns a store in which ann has the claims ids on the host h1. They end after forSeconds, unless that is 0.
func storeWithClaims(t *testing.T, forSeconds int64, ids ...string) (*clienttest.Store, *client.Client) {
	t.Helper()
	store := clienttest.New(t)
	admin := directClient(t, store)
	_, err := admin.Populate(t.Context(), client.PopulateProvider{Name: "h1", Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range ids {
		claim := endable{id: id, user: "ann", host: "h1", forSeconds: forSeconds}
		if _, err := admin.Txn(t.Context(), wire.Txn{Ops: claim.ops(wire.JobSpec{})}); err != nil {
			t.Fatal(err)
		}
	}
	return store, admin
}

func TestReleaseAllContinuesPastAClaimThatHasEnded(t *testing.T) {
	ids := []string{"a1000000", "a2000000", "a3000000"}
	for _, ended := range ids {
		store, admin := storeWithClaims(t, 3600, ids...)
		var hasEnded atomic.Bool
		store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte(consumerOfID(ended))) && !hasEnded.Swap(true) { // just before its release
				if _, err := admin.Release(t.Context(), consumerOfID(ended)); err != nil {
					t.Error(err)
				}
			}
			next.ServeHTTP(w, r)
		})
		out := succeed(t, store, "claim", "release", "--user", "ann")
		if left := claims(t, store); left != 0 || !strings.Contains(out, "released 2 claims") {
			t.Errorf("after the end of %s: got %d claims and %q, want the other two released", ended, left, out)
		}
	}
}

func TestDrainSparesAClaimMadeAfterTheConfirmation(t *testing.T) {
	store, admin := storeWithClaims(t, 0, "a1000000", "a3000000")
	late := endable{id: "a2000000", user: "ann", host: "h1"}
	claimLate := sync.OnceFunc(func() {
		_, uncordonErr := admin.Uncordon(t.Context(), "h1")
		_, claimErr := admin.Txn(t.Context(), wire.Txn{Ops: late.ops(wire.JobSpec{})})
		if err := errors.Join(uncordonErr, claimErr); err != nil {
			t.Error(err)
		}
	})
	store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/unclaimed" { // the command has listed the claims
			claimLate()
		}
		next.ServeHTTP(w, r)
	})
	fails(t, store, cmdutil.ExitFailure, "drain", "h1", "--release", "--yes", "--wait", "1ns")
	if left, spared := claims(t, store), !late.isEnded(t, admin); left != 1 || !spared {
		t.Errorf("got %d claims, and the late one among them: %t; want only that one", left, spared)
	}
}

// A process that only a silent agent has reported may still run. It counts until a confirmed --release has waited for it.
func TestDrainCountsTheProcessesOfASilentAgent(t *testing.T) {
	store, _ := storeWithClaims(t, 0)
	store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/unclaimed" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(wire.UnclaimedAnswer{Unclaimed: []wire.Unclaimed{{Host: "h1", Holder: wire.StatusHolder{User: "eva", PID: 7}, Unconfirmed: true}}})
	})
	for flags, want := range map[string]int{"": cmdutil.ExitFailure, "--release": cmdutil.ExitUsage, "--release --yes": cmdutil.ExitOK} {
		out, errs, code := run(t, "", strings.Fields("drain h1 --wait 1ns --endpoint "+store.URL+" "+flags)...)
		if code != want || !strings.Contains(out, "eva") {
			t.Errorf("drain %s: got exit code %d, want %d and the process of eva\n%s%s", flags, code, want, out, errs)
		}
	}
}
