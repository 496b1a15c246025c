package agentcmd

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
)

// printGPUs prints what the agent has read about each GPU, for a bug report.
func printGPUs(out io.Writer, m *hardware.Machine) error {
	var rows [][]string
	for _, card := range m.PCI {
		if card.GPU == nil {
			continue
		}
		rows = append(rows, gpuRow(card, card.GPU, strings.Join(card.IDs, " ")))
		for _, part := range card.Parts {
			rows = append(rows, gpuRow(card, part, part.ID))
		}
	}
	if len(rows) == 0 {
		return nil
	}
	render.Linef(out, "\nGPUs, read by treenode %s on %s/%s; NVIDIA's driver: %s", cmdutil.Version, runtime.GOOS, runtime.GOARCH, cmp.Or(m.NVIDIADriver, "not reported"))
	return render.Table(out, []string{"LOCATION", "PCI ID, CLASS", "DRIVER", "INDEX", "MODEL", "MEMORY", "LINK", "ID", "STATE"}, rows)
}

func gpuRow(card hardware.PCIDevice, g *hardware.GPUDevice, id string) []string {
	var memory, link string
	if g.MemoryMiB > 0 {
		memory = fmt.Sprintf("%d MiB (%d GiB)", g.MemoryMiB, g.NominalGiB())
	}
	if g.Link > 0 {
		link = strconv.Itoa(g.Link)
	}
	state := cmp.Or(g.Unusable, "usable")
	for _, p := range g.Processes {
		state += fmt.Sprintf("; pid %d (%s) of %s", p.PID, p.Program, cmp.Or(p.User, "an unknown user"))
	}
	row := []string{g.Location, card.String(), card.Driver, g.Index, g.Model, memory, link, id, state}
	for i := range row {
		row[i] = render.OrDash(row[i])
	}
	return row
}
