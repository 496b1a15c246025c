package runcmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

func TestExitCodeOfSubmissionWithoutWaiting(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		record *wire.Job // if it is nil, the read fails
		want   int
	}{
		"running":                   {&wire.Job{State: wire.JobRunning, StartedAt: &now}, 0},
		"canceled after the start":  {&wire.Job{State: wire.JobCanceled, StartedAt: &now, EndedAt: &now}, 0},
		"canceled before the start": {&wire.Job{State: wire.JobCanceled, EndedAt: &now}, 123},
		"failed before the start":   {&wire.Job{State: wire.JobFailed, EndedAt: &now}, cmdutil.ExitFailure},
		"failed read":               {nil, cmdutil.ExitUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if c.record == nil {
					panic(http.ErrAbortHandler)
				}
				w.Header().Set("Content-Type", "application/json")
				_ = json.NewEncoder(w).Encode(wire.JobList{Jobs: []wire.Job{*c.record}}) // the client reports a failed write
			}))
			defer node.Close()
			var options []client.Option
			if c.record == nil {
				options = append(options, client.WithTimeout(time.Millisecond))
			}
			conn, err := client.New([]string{node.URL}, options...)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			b := batch{Batch: new(submit.Batch), session: &session.Session{Client: conn, Cmd: new(cobra.Command)}}
			b.Orders = []*waiter.Order{{}}
			b.Orders[0].Job.ID = "0000000a"
			report := reporter{session: b.session}
			err = report.explain(t.Context(), b.awaitClaim(t.Context()))
			if got := cmdutil.ExitCode(err); got != c.want {
				t.Errorf("got exit code %d (%v), want %d", got, err, c.want)
			}
		})
	}
}

// A submission withdraws a job that it awaits in vain.
func TestOnlyASingleNewJobWithoutAWaitIsAwaited(t *testing.T) {
	for i, jobs := range [][]order.Description{
		{{}}, {{}, {}}, {{Wait: -1}}, {{Wait: time.Second}}, {{AfterFile: "file"}}, {{MaxRunning: 1}}, {{FirstNeeds: new(order.Needs)}},
	} {
		b := batch{Batch: new(submit.Batch)}
		for _, d := range jobs {
			b.Orders = append(b.Orders, &waiter.Order{Description: d})
		}
		if got := b.needsClaimNow(); got != (i == 0) {
			t.Errorf("%+v: got %t, want %t", jobs, got, !got)
		}
	}
}
