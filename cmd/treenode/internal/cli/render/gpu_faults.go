package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxFaultyHosts limits the hosts that GPUFaults names for one fault.
const maxFaultyHosts = 10

// GPUFaults returns each fault in a status that needs a remedy. Its Problem begins with the hosts and
// GPUs that have it.
func GPUFaults(hosts []wire.HostStatus) []gpu.Fault {
	var faults []gpu.Fault
	places := map[gpu.Fault][]string{}
	for _, h := range hosts {
		indices := map[gpu.Fault][]string{}
		for _, g := range h.GPUs {
			fault, ok := gpu.ParseFault(g.Reason)
			if index := cmp.Or(g.Index, g.Name); ok && !slices.Contains(indices[fault], index) {
				indices[fault] = append(indices[fault], index)
			}
			if ok && !slices.Contains(faults, fault) {
				faults = append(faults, fault)
			}
		}
		for fault, list := range indices {
			places[fault] = append(places[fault], fmt.Sprintf("%s (GPU %s)", h.Name, strings.Join(list, ",")))
		}
	}
	for i, fault := range faults {
		list := places[fault]
		if more := len(list) - maxFaultyHosts; more > 0 {
			list = append(list[:maxFaultyHosts], "and "+phrase.Count(int64(more), "more host"))
		}
		faults[i].Problem = strings.Join(list, ", ") + ": " + fault.Problem
		if fault.Problem == nvsmi.LostGPU {
			faults[i].Remedy += "; until then, its other cards may fail too, so drain it"
		}
	}
	return faults
}
