package jobcmd

import (
	"context"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// This file adds to jobs what only their orders know. None of it reaches the cluster.

const (
	// maxOrders limits the jobs whose orders one command looks for. maxNamedOrders applies instead if the user has named the jobs.
	maxOrders, maxNamedOrders = 1000, 10_000
	// ordersTimeout limits the search for a table of all jobs, because the home may be on a slow file server.
	ordersTimeout = 200 * time.Millisecond
)

// shownJob is a job as the commands print it.
type shownJob struct {
	*wire.Job
	// CommandLine is the whole command, quoted for a shell.
	CommandLine string `json:"command_line,omitempty"`
	// Copy is the directory of the project's copy on the job's machine.
	Copy string `json:"copy,omitempty"`
	// Values has the job's values of --each. valuesText lists the same values in order.
	Values     map[string]string `json:"values,omitempty"`
	valuesText string
	// hindered is set if the job can start on no machine for now. Its reason says why.
	hindered bool
}

func shown(jobs []wire.Job) []shownJob {
	all := make([]shownJob, len(jobs))
	for i := range jobs {
		all[i].Job = &jobs[i]
	}
	return all
}

// addOrders adds the details from their orders to the user's submitted jobs. It begins with the jobs in the queue, which
// may be hindered, and continues with the newest.
func addOrders(jobs []shownJob, named, table bool) {
	orders, start, tried := waiter.OpenOrders(), time.Now(), 0
	limit := maxOrders
	if named {
		limit = maxNamedOrders
	}
	for _, queued := range [...]bool{true, false} {
		for i := len(jobs) - 1; i >= 0; i-- {
			j := &jobs[i]
			if j.Log == "" || (j.Position > 0) != queued {
				continue
			}
			if tried == limit || (table && !named && tried > 0 && time.Since(start) > ordersTimeout) {
				return
			}
			tried++
			if o := orders.Find(j.Job); o != nil {
				j.add(o)
			}
		}
	}
}

func (j *shownJob) add(o *waiter.Order) {
	words := make([]string, len(o.Job.Args))
	for i, arg := range o.Job.Args {
		words[i] = phrase.ShellQuote(string(arg))
	}
	j.CommandLine = strings.Join(words, " ")
	if name := o.Job.ScriptName(); name != "" {
		j.CommandLine += " <" + phrase.ShellQuote(name)
	} else if o.ScriptFile != "" {
		j.CommandLine += " SCRIPT"
	}
	if o.Job.Copy != nil {
		j.Copy = o.Job.Copy.Path()
	}
	j.Values = o.ValueMap()
	for _, v := range o.Values {
		j.valuesText = strings.TrimSpace(j.valuesText + " " + v.Name + "=" + phrase.ShellQuote(string(v.Text)))
	}
	j.hindered = j.State == wire.JobWaiting && o.Hindrance != ""
	switch {
	case j.hindered && j.OutOfTouch: // the hindrance may be outdated, or may be why the job is out of touch
		j.Reason = o.Hindrance + " (as last noted; it is not in the queue)"
	case j.hindered:
		j.Reason = o.Hindrance
	}
}

// reportAbandoned ends the records of the jobs that a waiter has given up because its token was revoked. Ending them needs
// a new token. After an error, the next command tries again.
func reportAbandoned(ctx context.Context, s *session.Session) {
	orders := waiter.OpenOrders()
	ids := orders.Unreported()
	if len(ids) == 0 {
		return
	}
	list, _ := s.Jobs(ctx, wire.JobQuery{Jobs: ids})
	var txn wire.Txn
	ids = nil
	for i := range list.Jobs {
		j := &list.Jobs[i]
		if o := orders.Find(j); o == nil || o.Hindrance == "" {
			continue // the ID has matched a job of another cluster, or a job's name
		}
		ids = append(ids, j.ID)
		if j.State == wire.JobWaiting {
			txn.Ops = append(txn.Ops, wire.Op{EndJob: &wire.EndJob{
				Job: wire.JobSpec{ID: j.ID}, State: wire.JobFailed, ExitCode: process.CodeFailed, Reason: "it never started: the token with which it was submitted is revoked",
			}})
		}
	}
	if len(txn.Ops) > 0 {
		if _, err := s.Txn(ctx, txn); err != nil {
			return
		}
	}
	orders.MarkReported(ids)
}
