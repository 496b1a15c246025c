package clustercmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestCheckIdleLimit(t *testing.T) {
	shared := wire.GPUStatus{IdleExempt: "the GPU is shared"}
	var f findings
	checkIdleLimit([]wire.HostStatus{
		{Name: "gpu-1", GPUs: []wire.GPUStatus{shared, shared}},
		{Name: "gpu-2", GPUs: []wire.GPUStatus{{}}},
		{Name: "gpu-3", GPUs: []wire.GPUStatus{{}, shared}},
	}, &f)
	if want := "of gpu-1, gpu-3, because the GPU is shared"; len(f) != 1 || !strings.Contains(fmt.Sprint(f), want) {
		t.Errorf("got %v, want one finding with %q", f, want)
	}
}
