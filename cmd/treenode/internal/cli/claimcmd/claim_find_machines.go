package claimcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// maxRunHints limits the new claims for which "treenode claim new" prints a usage hint.
const maxRunHints = 16

// printRunHints prints, for new claims of GPUs, which machine they are on and the command that
// uses them. It skips a claim that it can't read: the claim was made all the same.
func printRunHints(ctx context.Context, s *remote.Session, out io.Writer, consumers []string) error {
	var b strings.Builder
	previous := ""
	for _, consumer := range consumers[:min(len(consumers), maxRunHints)] {
		details, err := s.DescribeClaim(ctx, consumer, "")
		if err != nil || len(details.Machines) == 0 {
			break
		}
		gpus := search.GPUs(details.Hold.Allocations)
		if len(gpus) == 0 {
			continue
		}
		machines := search.MachineNames(details, gpus)
		if machines != search.MachineNames(details, gpus[:1]) {
			// The claim spans several machines, so no single job can use it.
			fmt.Fprintf(&b, "The GPUs are on %s.\n", treeview.Printable(machines))
			previous = ""
			continue
		}
		if machines != previous {
			fmt.Fprintf(&b, "The GPUs are on %s. To use them there:\n", treeview.Printable(machines))
		}
		fmt.Fprintf(&b, "  treenode run --claim %s -- COMMAND\n", render.ShellQuote(cmp.Or(details.Hold.Name, consumer)))
		previous = machines
	}
	if more := len(consumers) - maxRunHints; more > 0 && b.Len() > 0 {
		fmt.Fprintf(&b, "The same goes for the other %d claims, each on its machine.\n", more)
	}
	_, err := io.WriteString(out, b.String())
	return err
}
