package diagnosis

import (
	"fmt"
	"strings"

	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxSlowHosts limits the hosts that SlowDrivers names.
const maxSlowHosts = 10

// SlowDrivers reports the hosts whose agents find NVIDIA's driver slow.
func SlowDrivers(hosts []wire.HostStatus, f *Findings) {
	var slow []string
	for _, h := range hosts {
		var seconds int64
		for _, g := range h.GPUs {
			if g.Usage != nil && !g.Usage.Stale {
				seconds = max(seconds, g.Usage.DriverSeconds)
			}
		}
		if seconds > 0 {
			slow = append(slow, fmt.Sprintf("%s (%d s)", h.Name, seconds))
		}
	}
	if len(slow) == 0 {
		return
	}
	if len(slow) > maxSlowHosts {
		slow = append(slow[:maxSlowHosts], "and "+phrase.Count(len(slow)-maxSlowHosts, "more host"))
	}
	f.Bad(wire.FindingWarn, "drivers", "", "nvidia-smi is slow on "+strings.Join(slow, ", ")+": jobs start later there, and may miss a process on their GPU",
		"turn on persistence mode there: `nvidia-smi -pm 1`. To keep it after a reboot, run nvidia-persistenced without the option --no-persistence-mode (see docs/operating/gpus.md, \"A slow driver\")")
}
