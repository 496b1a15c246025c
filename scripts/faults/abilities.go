package main

import (
	"fmt"
	"io"
	"os/exec"
	"strings"

	"github.com/treenode/treenode/scripts/stage"
)

// abilities records which faults can be injected in this environment.
type abilities struct {
	network, wires, disk, trace string // why each class is unsupported; "" if it is supported
	previous                    string // likewise for faults that need an earlier version
	help                        string // "treenode help serve", which explains every flag
	unbuilt                     bool   // -list has not built the program, whose source has every flag
}

func detectAbilities(o options) abilities {
	a := abilities{network: stage.NetworkUnsupported(), wires: stage.WiresUnsupported(), disk: stage.DisksUnsupported(), trace: stage.TraceUnsupported()}
	a.unbuilt = o.treenode == ""
	if o.loopback {
		a.network = "plain processes were requested"
		a.wires = a.network
	}
	help, err := exec.Command(o.treenode, "help", "serve").Output() //nolint:gosec // the program that was asked for
	if err == nil {
		a.help = string(help)
	}
	help, err = exec.Command(o.previous, "help", "serve").Output() //nolint:gosec // likewise
	a.previous = previousUnsupportedReason(o, string(help))
	if o.previous != "" && err != nil {
		a.previous = fmt.Sprintf("the previous program does not run: %v", err)
	}
	return a
}

// unsupportedReason returns why f cannot be injected here, or "" if it can.
func (a abilities) unsupportedReason(f fault) string {
	switch {
	case (f.needs == stage.Network || f.partitions) && a.network != "":
		return a.network
	case f.needs == stage.Wires && a.wires != "":
		return a.wires
	case f.needs == stage.Disk && a.disk != "":
		return a.disk
	case f.needs == stage.Trace && a.trace != "":
		return a.trace
	case f.older != nil && a.previous != "":
		return a.previous
	case f.flag != "" && !a.unbuilt && !strings.Contains(a.help, "--"+f.flag+" "):
		return "treenode serve has no flag --" + f.flag
	}
	return ""
}

func (a abilities) list(out io.Writer) {
	for _, f := range faults() {
		fmt.Fprintf(out, "%-20s %s\n", f.name, f.summary)
		if most := f.bounds.withDefaults(); most.writeGap != defaultBounds.writeGap || most.catchUp != defaultBounds.catchUp {
			fmt.Fprintf(out, "%-20s   a write within %v, recovered within %v\n", "", most.writeGap, most.catchUp)
		}
		if f.bounds.p99 > 0 {
			fmt.Fprintf(out, "%-20s   a write within %v at p50, %v at p99 (from %d samples)\n", "", f.bounds.p50, f.bounds.p99, manyRecoveries)
		}
		if why := a.unsupportedReason(f); why != "" {
			fmt.Fprintf(out, "%-20s   unavailable: %s\n", "", why)
		}
	}
}
