package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/bulkstop"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// scriptedJob says what a job does after its cancellation. Times are in seconds.
type scriptedJob struct {
	// lease is 0 for a job on a timed claim, which lasts for two minutes.
	lease, grace int64
	stopsAt      float64
	// The cluster has no report from silentFrom until silentUntil. With election, the first poll in that time is slow.
	silentFrom, silentUntil float64
	election                bool
	// unnamed is set if the timed claim does not name the job, and killed if it still does after the job's end.
	unnamed, killed bool
	// ended is set if the cancellation does not find the job.
	ended bool

	claim wire.Consumer
}

// scriptedCluster responds for such jobs without a network, and so works in virtual time.
type scriptedCluster struct {
	start  time.Time
	jobs   []scriptedJob
	events []string
}

func (c *scriptedCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	response := c.respond(r.URL.Path, string(body))
	if _, failed := response.(wire.ErrorBody); failed {
		w.WriteHeader(http.StatusNotFound)
	}
	err := json.NewEncoder(w).Encode(response)
	return w.Result(), err
}

func (c *scriptedCluster) respond(route, body string) any {
	now := time.Since(c.start).Seconds()
	var canceled wire.CanceledJobs
	for i, j := range c.jobs {
		id := jobid.Of(j.claim.UUID)
		if !strings.Contains(route+body, id) {
			continue
		}
		switch stopped := now >= j.stopsAt; path.Base(route) {
		case "cancel":
			// A timed claim must be given by its UUID, and a leased job by its ID.
			if !j.ended && strings.Contains(body, j.claim.UUID) == (j.lease == 0) {
				canceled.Running = append(canceled.Running, id)
			}
		case "hold":
			return wire.HoldAnswer{Hold: wire.Hold{Until: j.claim.Until, LeaseSeconds: j.lease, GraceSeconds: j.grace}}
		case "stops":
			if j.election && now == j.silentFrom {
				time.Sleep(time.Second)
			}
			if stopped || (now >= j.silentFrom && now < j.silentUntil) {
				return wire.JobStopsAnswer{}
			}
			return wire.JobStopsAnswer{Stops: []wire.JobStop{{PID: 7}}}
		case j.claim.UUID:
			if stopped && j.lease != 0 {
				return wire.ErrorBody{Error: &wire.Error{Kind: wire.Rejected, Code: wire.CodeConsumerNotFound}}
			}
			if stopped && !j.killed {
				j.claim.Details = nil
			}
			return wire.ConsumerAnswer{Consumer: j.claim}
		default:
			c.events = append(c.events, fmt.Sprintf("release %d at %g", i, now))
			return wire.Result{}
		}
	}
	return canceled
}

// stopAll stops the jobs, and returns what has happened.
func (c *scriptedCluster) stopAll(t *testing.T, flags string) string {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c.start = time.Now()
	var claims []wire.Consumer
	for i := range c.jobs {
		j := &c.jobs[i]
		uuid := jobid.Submitted.Mark(jobid.Consumer(fmt.Sprintf("abcdef%02d", i), ""))
		j.claim = wire.Consumer{UUID: uuid, LeaseSeconds: j.lease, Details: &wire.ConsumerDetails{}}
		if j.lease == 0 {
			j.claim.Until = new(c.start.Add(2 * time.Minute))
		}
		if !j.unnamed {
			j.claim.Details.PID = 7
		}
		claims = append(claims, j.claim)
	}
	cmd := &cobra.Command{}
	cmd.SetErr(io.Discard)
	bulkstop.AddFlag(cmd)
	check(cmd.ParseFlags(strings.Fields(flags)))
	grace, err := bulkstop.MaxGrace(cmd, true)
	check(err)
	api, err := client.New([]string{"http://cluster.invalid"}, client.WithHTTPClient(&http.Client{Transport: c}))
	check(err)
	defer api.Close()
	plan, err := bulkstop.NewPlan(t.Context(), &session.Session{Client: api, Cmd: cmd, StopProgress: func() {}}, claims, grace)
	check(err)
	plan.Probe(claims)
	check(plan.Cancel(t.Context(), "repair"))
	cutShort, err := plan.Wait(t.Context())
	check(err)
	for i := range claims {
		if !plan.Has(claims[i].UUID) {
			c.events = append(c.events, fmt.Sprint("skip ", i))
		}
	}
	return strings.Join(append(c.events, fmt.Sprintf("%d cut short after %v", len(cutShort), time.Since(c.start))), ", ")
}

func TestBulkStopReleasesOnlyAfterTheStopOrTheGracePeriod(t *testing.T) {
	const never = 1e6
	type jobs = []scriptedJob
	for name, c := range map[string]struct {
		jobs        jobs
		flags, want string
	}{
		"stops in time":      {jobs{{lease: 6, grace: 10, stopsAt: 5}}, "", "0 cut short after 5s"},
		"overruns":           {jobs{{lease: 6, grace: 10, stopsAt: never}}, "", "release 0 at 19, 1 cut short after 19s"},
		"unknown grace":      {jobs{{lease: 6, stopsAt: 30}}, "", "0 cut short after 30s"},
		"shorter --grace":    {jobs{{lease: 6, grace: 10, stopsAt: never}}, "--grace 2s", "release 0 at 5, 1 cut short after 5s"},
		"longer --grace":     {jobs{{lease: 6, grace: 1, stopsAt: never}}, "--grace 1h", "release 0 at 10, 1 cut short after 10s"},
		"no grace":           {jobs{{lease: 6, stopsAt: never}, {unnamed: true, stopsAt: never}}, "--grace 0", "release 0 at 0, skip 1, 1 cut short after 0s"},
		"has ended":          {jobs{{lease: 6, ended: true}, {lease: 6, stopsAt: 1}}, "", "skip 0, 0 cut short after 1s"},
		"shortest first":     {jobs{{lease: 6, grace: 3, stopsAt: never}, {lease: 6, grace: 1, stopsAt: never}}, "", "release 1 at 10, release 0 at 12, 2 cut short after 12s"},
		"timed":              {jobs{{stopsAt: 2}}, "", "release 0 at 5, 0 cut short after 5s"},
		"timed and overruns": {jobs{{stopsAt: never}}, "--grace 2s", "release 0 at 5, 1 cut short after 5s"},
		"timed and killed":   {jobs{{stopsAt: 2, killed: true}}, "", "release 0 at 17, 0 cut short after 17s"},
		"timed after leased": {jobs{{lease: 6, grace: 10, stopsAt: 8}, {stopsAt: 2}}, "", "release 1 at 5, 0 cut short after 8s"},
		"unnamed":            {jobs{{unnamed: true}, {unnamed: true, stopsAt: 4}}, "", "release 1 at 7, skip 0, 0 cut short after 7s"},
		"late first report":  {jobs{{unnamed: true, silentUntil: 3, stopsAt: 4}}, "", "release 0 at 7, 0 cut short after 7s"},
		"gap in reports":     {jobs{{unnamed: true, silentFrom: 4, silentUntil: 7, stopsAt: 8}}, "", "release 0 at 11, 0 cut short after 11s"},
		"election":           {jobs{{unnamed: true, silentFrom: 4, silentUntil: 12, election: true, stopsAt: 13}}, "", "release 0 at 16, 0 cut short after 16s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := (&scriptedCluster{jobs: c.jobs}).stopAll(t, c.flags); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}
