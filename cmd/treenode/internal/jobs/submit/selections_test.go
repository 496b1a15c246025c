package submit

import (
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/transport/wire"
)

func TestContainerWithTheOptionGPUsReachesThoseOfAMD(t *testing.T) {
	container, variable := jobscript.Selection{IsOutside: true}, jobscript.Selection{}
	for name, c := range map[string]struct {
		selection jobscript.Selection
		counts    gpuCounts
		isRefused bool
	}{
		"only AMD":      {container, gpuCounts{amd: 2}, true},
		"its own GPU":   {container, gpuCounts{amd: 1}, false},
		"both vendors":  {container, gpuCounts{amd: 2, others: 1}, false},
		"CUDA variable": {variable, gpuCounts{amd: 2}, false},
	} {
		err := Placement{GPUs: 1}.refusalOn(wire.HostStatus{UUID: "host"}, c.counts, []jobscript.Selection{c.selection})
		if (err != nil) != c.isRefused {
			t.Errorf("%s: got the error %v, want an error: %t", name, err, c.isRefused)
		}
	}
}
