package providercmd

import (
	"encoding/json"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/bulkstop"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file tests package bulkstop, with which drain stops jobs.

// drainedClaim is a claim in TestJobsGetTheirGracePeriodAndNoMore. Its times count from the cancellation.
type drainedClaim struct {
	name string
	// grace is set for a leased claim of a job. Any other claim is timed, and names the process pid, if any.
	grace time.Duration
	pid   int64
	// The job exits at exits, unless that is 0. A job on a timed claim reports until then, except from silentFrom to silentUntil.
	exits, silentFrom, silentUntil time.Duration
	// slowPoll makes the poll at silentFrom as slow as one during an election.
	slowPoll bool

	// The claim must be released from earliest to two seconds later. If earliest is 0, the plan must leave the claim alone.
	earliest time.Duration
	cutShort bool
}

func failOnError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// claim makes the claim, and returns it.
func (d drainedClaim) claim(t *testing.T, c *client.Client) wire.Consumer {
	t.Helper()
	request := wire.FindClaim{Name: d.name, Question: wire.Question{Query: "resources=VCPU:1"}, Details: &wire.ConsumerDetails{Login: "eva", PID: d.pid}}
	if d.grace == 0 {
		request.ForSeconds = 3600
		_, err := c.ClaimFound(t.Context(), request)
		failOnError(t, err)
	} else {
		ctx := jobid.WithKind(client.WithJobID(t.Context(), jobid.New()), jobid.Foreground)
		held, err := c.Hold(ctx, request, client.HoldOptions{Lease: 6 * time.Second, Grace: d.grace})
		failOnError(t, err)
		held.Abandon()
	}
	consumer, _, err := lookup.Consumer(t.Context(), c, d.name)
	failOnError(t, err)
	return consumer
}

// serveStops responds as a leader does that gets the job's reports.
func (d drainedClaim) serveStops(w http.ResponseWriter, now time.Duration) {
	var answer wire.JobStopsAnswer
	isSilent := now >= d.silentFrom && now < d.silentUntil
	if now < d.exits && !isSilent {
		answer.Stops = []wire.JobStop{{}}
	}
	if d.slowPoll && now == d.silentFrom {
		time.Sleep(time.Second)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // in memory
}

func TestJobsGetTheirGracePeriodAndNoMore(t *testing.T) {
	const s, unlimited = time.Second, time.Duration(math.MaxInt64)
	// A leased job has a third of its lease and a second to hear of the cancellation, and a lease to release its claim.
	for name, c := range map[string]struct {
		maxGrace time.Duration
		claims   []drainedClaim
	}{
		"leased": {unlimited, []drainedClaim{
			{name: "slow", grace: 8 * s, earliest: 17 * s, cutShort: true},
			{name: "obedient", grace: 5 * s, exits: 4 * s, earliest: 4 * s},
			{name: "quick", grace: s, earliest: 10 * s, cutShort: true},
		}},
		"timed": {unlimited, []drainedClaim{
			{name: "unused"},
			{name: "unnamed", exits: 9 * s, silentFrom: 4 * s, silentUntil: 6 * s, earliest: 12 * s},
			{name: "named", pid: 7, exits: 7 * s, silentUntil: 5 * s, earliest: 22 * s},
		}},
		"election": {unlimited, []drainedClaim{{name: "unnamed", exits: 11 * s, silentFrom: 4 * s, silentUntil: 10 * s, slowPoll: true, earliest: 14 * s}}},
		"--grace": {2 * s, []drainedClaim{
			{name: "leased", grace: time.Hour, earliest: 5 * s, cutShort: true},
			{name: "named", pid: 7, exits: time.Hour, earliest: 5 * s, cutShort: true},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testStop(t, c.maxGrace, c.claims) })
		})
	}
}

func testStop(t *testing.T, maxGrace time.Duration, cases []drainedClaim) {
	// Request IDs advance the store's time, and package uuid keeps them rising from one test to the next.
	time.Sleep(time.Until(time.Unix(uuid.Must(uuid.NewV7()).Time().UnixTime())) + time.Second)
	ctx, store := t.Context(), clienttest.InMemory()
	c, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
	failOnError(t, err)
	defer c.Close()
	_, err = c.Populate(ctx, client.PopulateProvider{Name: "box", Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}})
	failOnError(t, err)
	bystander := drainedClaim{name: "bystander", grace: time.Second}.claim(t, c)
	var claims []wire.Consumer
	for _, d := range cases {
		claims = append(claims, d.claim(t, c))
	}
	began, released := time.Now(), make([]atomic.Int64, len(cases))
	store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		for i, d := range cases {
			if strings.HasSuffix(r.URL.Path, claims[i].UUID+"/stops") {
				d.serveStops(w, time.Since(began))
				return
			}
		}
		next.ServeHTTP(w, r)
		for i := range claims {
			id, _ := tree.ParseUUID(claims[i].UUID) // it comes from the store
			if _, exists := store.Node.View().Tree.FindConsumer(id); !exists {
				released[i].CompareAndSwap(0, int64(time.Since(began)))
			}
		}
	})
	for i, d := range cases {
		if d.grace != 0 && d.exits != 0 {
			time.AfterFunc(d.exits, func() { _, _ = c.Release(ctx, claims[i].UUID) }) // the time of the release is checked below
		}
	}

	cmd := new(cobra.Command)
	cmd.SetErr(io.Discard)
	plan, err := bulkstop.NewPlan(ctx, &session.Session{Client: c, Cmd: cmd, StopProgress: func() {}}, claims, maxGrace)
	failOnError(t, err)
	plan.Probe(claims)
	failOnError(t, plan.Cancel(ctx, "repair"))
	for i, claim := range append(claims, bystander) {
		hold, _, err := c.HoldOf(ctx, claim.UUID, "")
		failOnError(t, err)
		if want := i < len(claims); (hold.CanceledBy != "") != want {
			t.Errorf("%s: got canceled by %q, want it canceled: %t", claim.Name, hold.CanceledBy, want)
		}
	}
	cutShort, err := plan.Wait(ctx)
	failOnError(t, err)
	for i, d := range cases {
		if got := time.Duration(released[i].Load()); got < d.earliest || got > d.earliest+2*time.Second || plan.Has(claims[i].UUID) != (d.earliest > 0) {
			t.Errorf("%s: got the release after %v, and in the plan: %t; want the release after %v", d.name, got, plan.Has(claims[i].UUID), d.earliest)
		}
		if got := slices.ContainsFunc(cutShort, func(c wire.Consumer) bool { return c.Name == d.name }); got != d.cutShort {
			t.Errorf("%s is cut short: got %t, want %t", d.name, got, d.cutShort)
		}
	}
}
