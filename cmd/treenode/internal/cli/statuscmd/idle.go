package statuscmd

import (
	"cmp"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/jobid"
)

// sparedNotes says why the listed claims that are beyond their idle limit have no notice.
func (s screen) sparedNotes() (lines []string) {
	if s.summaryOnly() {
		return nil
	}
	var reasons render.Reasons
	for _, host := range s.Hosts {
		for _, g := range host.GPUs {
			if h := g.Holder; h != nil && h.IdleSpared != "" {
				reasons.Add(h.IdleSpared, jobid.Of(h.Consumer)+" ("+cmp.Or(h.User, "unknown")+")")
			}
		}
	}
	for _, reason := range reasons {
		lines = append(lines, "Beyond the idle limit: "+reason.List()+".", "  Spared because "+reason.Text+".")
	}
	return lines
}
