package providercmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// continuedJob is a running job whose further parts need the waiter on Host.
type continuedJob struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	User    string `json:"user"`
	Machine string `json:"machine"`
	Host    string `json:"host"`
}

func (j continuedJob) String() string {
	label := j.ID
	if j.Name != "" {
		label += " (" + j.Name + ")"
	}
	return fmt.Sprintf("Job %s of %s runs on %s. Its next part cannot start while %s, where it was submitted, is down.",
		label, render.OrDash(j.User), j.Machine, j.Host)
}

// continuedJobs returns the running jobs that have parts left, and were submitted in the provider's subtree. As in
// waitingJobs, they are omitted after an error.
func (d *drain) continuedJobs(ctx context.Context) (all []continuedJob) {
	list, _ := d.s.Jobs(ctx, wire.JobQuery{States: []string{wire.JobRunning}})
	for i := range list.Jobs {
		if j := &list.Jobs[i]; j.Part < j.MaxParts && !j.CanceledByOwner {
			all = append(all, continuedJob{ID: j.ID, Name: j.Name, User: j.User, Machine: j.Machine, Host: j.Host})
		}
	}
	if len(all) == 0 {
		return nil
	}
	below, _ := d.s.Subtree(ctx, d.id)
	drained := map[string]bool{}
	for i := range below.Providers {
		drained[below.Providers[i].Name] = true
	}
	return slices.DeleteFunc(all, func(j continuedJob) bool { return !drained[j.Host] })
}
