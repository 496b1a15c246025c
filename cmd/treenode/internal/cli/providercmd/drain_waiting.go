package providercmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// waitingJobs counts, by user, the submitted jobs that wait on the machine where they were submitted.
type waitingJobs struct {
	Host  string           `json:"host"`
	Users map[string]int64 `json:"users"`
}

func (w waitingJobs) String() string {
	var total int64
	var users []string
	for _, user := range slices.Sorted(maps.Keys(w.Users)) {
		total += w.Users[user]
		users = append(users, render.OrDash(user)+" "+render.Number(w.Users[user]))
	}
	return fmt.Sprintf("Waiting on %s: %s (%s). Such jobs cannot start while it is down, and are kept through its reboot.",
		w.Host, phrase.Count(total, "submitted job"), strings.Join(users, ", "))
}

// waitingJobs returns the jobs that wait on the machines of the provider's subtree. These jobs do not block the drain, so
// after an error they are just omitted.
func (d *drain) waitingJobs(ctx context.Context) (all []waitingJobs) {
	list, _ := d.s.Jobs(ctx, wire.JobQuery{States: []string{wire.JobWaiting}, Group: true})
	byHost := map[string]map[string]int64{}
	add := func(host, user string, n int64) {
		if byHost[host] == nil {
			byHost[host] = map[string]int64{}
		}
		byHost[host][user] += n
	}
	for i := range list.Jobs {
		add(list.Jobs[i].Host, list.Jobs[i].User, 1)
	}
	for _, g := range list.Groups {
		for host, n := range g.WaitingOn {
			add(host, g.User, n)
		}
	}
	if len(byHost) == 0 {
		return nil
	}
	below, _ := d.s.Subtree(ctx, d.id)
	for i := range below.Providers {
		if name := below.Providers[i].Name; byHost[name] != nil {
			all = append(all, waitingJobs{name, byHost[name]})
		}
	}
	return all
}
