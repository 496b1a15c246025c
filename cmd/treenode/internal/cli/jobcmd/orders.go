package jobcmd

import (
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file adds to jobs what only their orders know. None of it reaches the cluster.

const (
	// maxOrders limits the jobs whose orders one command looks for.
	maxOrders = 1000
	// ordersTimeout limits that for a table, because the home may be on a slow file server.
	ordersTimeout = 200 * time.Millisecond
)

// shownJob is a job as the commands print it.
type shownJob struct {
	*wire.Job
	// CommandLine is the whole command, quoted for a shell.
	CommandLine string `json:"command_line,omitempty"`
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

// addOrders completes the user's submitted jobs: first those in the queue, which may be hindered, and then the newest.
func addOrders(jobs []shownJob, table bool) {
	orders, start, tried := waiter.OpenOrders(), time.Now(), 0
	for _, queued := range [...]bool{true, false} {
		for i := len(jobs) - 1; i >= 0; i-- {
			j := &jobs[i]
			if j.Log == "" || (j.Position > 0) != queued {
				continue
			}
			if tried == maxOrders || (table && tried > 0 && time.Since(start) > ordersTimeout) {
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
		words[i] = render.ShellQuote(string(arg))
	}
	j.CommandLine = strings.Join(words, " ")
	j.hindered = j.State == wire.JobWaiting && o.Hindrance != ""
	switch {
	case j.hindered && j.OutOfTouch: // the hindrance may be outdated, or the cause
		j.Reason += "; last noted: " + o.Hindrance
	case j.hindered:
		j.Reason = o.Hindrance
	}
}
