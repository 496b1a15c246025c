package agentcmd

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// printGPUs prints what the agent has read about each GPU, for a bug report.
func printGPUs(out io.Writer, m *hardware.Machine) error {
	var lines []string
	for _, card := range m.PCI {
		if card.GPU == nil {
			continue
		}
		lines = append(lines, describeGPU(card.GPU, card.IDs...)...)
		lines = append(lines, fmt.Sprintf("  PCI ID and class %s, driver %s", card.PCIFunction, cmp.Or(card.Driver, "none")))
		for _, part := range card.Parts {
			lines = append(lines, describeGPU(part, part.ID)...)
		}
	}
	if len(lines) == 0 {
		return nil
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nGPUs, read by treenode %s on %s/%s", cmdutil.Version, runtime.GOOS, runtime.GOARCH)
	if m.NVIDIADriver != "" {
		b.WriteString(" with NVIDIA's driver " + treeview.Printable(m.NVIDIADriver))
	}
	b.WriteString(":\n")
	for _, line := range lines {
		b.WriteString(treeview.Printable(line) + "\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func describeGPU(g *hardware.GPUDevice, ids ...string) []string {
	facts := []string{cmp.Or(g.Model, "unknown model")}
	if g.MemoryMiB > 0 {
		facts = append(facts, fmt.Sprintf("%d MiB (%d GiB)", g.MemoryMiB, g.NominalGiB()))
	}
	if g.Index != "" {
		facts = append(facts, "index "+g.Index)
	}
	if g.Link > 0 {
		facts = append(facts, fmt.Sprintf("link group %d", g.Link))
	}
	lines := []string{g.Location + "  " + strings.Join(facts, ", ")}
	if id := strings.Join(ids, " "); id != "" {
		lines = append(lines, "  "+id)
	}
	if g.Unusable != "" {
		lines = append(lines, "  not usable: "+g.Unusable)
	}
	for _, p := range g.Processes {
		lines = append(lines, fmt.Sprintf("  used by pid %d (%s) of %s", p.PID, p.Program, cmp.Or(p.User, "an unknown user")))
	}
	return lines
}
