package jobcmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// avoidanceNotes returns a sentence for each GPU or machine that a name with waiting jobs avoids.
func avoidanceNotes(list *wire.JobList) (notes []string) {
	for _, a := range list.Avoided {
		jobWaits := func(j wire.Job) bool { return j.User == a.User && j.Name == a.Name && j.State == wire.JobWaiting }
		groupWaits := func(g wire.JobGroup) bool {
			return g.User == a.User && g.Name == a.Name && g.States[wire.JobWaiting] > 0
		}
		if slices.ContainsFunc(list.Jobs, jobWaits) || slices.ContainsFunc(list.Groups, groupWaits) {
			notes = append(notes, fmt.Sprintf("%d jobs of %s in a row have failed quickly on %s. The waiting ones avoid it until %s, if they can run elsewhere.",
				a.Failures, treeview.Printable(a.Name), treeview.Printable(a.ProviderName), render.Clock(a.Until, time.Now())))
		}
	}
	return notes
}
