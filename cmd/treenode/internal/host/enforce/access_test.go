package enforce

import (
	"errors"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/guard"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
)

func TestMisused(t *testing.T) {
	cards := func() []hardware.NVIDIACard { return []hardware.NVIDIACard{{Minor: 2}, {Minor: 0}, {Minor: 1}} }
	first := access{Own: []int{2}, Others: []int{0, 1}}
	second := access{Own: []int{0}, Others: []int{1, 2}, Renumbered: true}
	const none = -1
	for name, test := range map[string]struct {
		access access
		open   []int
		want   int
	}{
		"only the control device":      {second, []int{255}, none},
		"its own":                      {second, []int{0}, none},
		"another job's GPU 0":          {second, []int{2}, 2},
		"all, and 0 is another job's":  {second, []int{0, 1, 2}, 2},
		"all, and 0 is its own":        {first, []int{0, 1, 2}, none},
		"all, with a UUID":             {access{Own: second.Own, Others: second.Others}, []int{0, 1, 2}, none},
		"only a card that it has set":  {first, []int{1}, 1},
		"its second index is mistaken": {access{Own: []int{2, 1}, Others: []int{0}, Renumbered: true}, []int{0, 1, 2}, 0},
		"a job without GPUs":           {access{Others: []int{0, 1, 2}}, []int{0, 1, 2}, none},
	} {
		got, found := test.access.misused(test.open, cards)
		if !found {
			got = none
		}
		if got != test.want {
			t.Errorf("%s: got the minor %d, want %d", name, got, test.want)
		}
	}
}

func TestLimitWarning(t *testing.T) {
	const origin, limit = "/system.slice/hub.service", 150 << 20
	for inScope, want := range map[uint64]string{
		limit:           `150 MiB of "hub.service" applies to the job separately`,
		guard.Unlimited: `150 MiB of "hub.service" does not apply`,
	} {
		if got := limitWarning(origin, limit, inScope); !strings.Contains(got, want) {
			t.Errorf("got %q, want a warning with %q", got, want)
		}
	}
	if got := limitWarning(origin, guard.Unlimited, limit); got != "" {
		t.Errorf("without a limit: got %q, want no warning", got)
	}
}

func TestMinorOf(t *testing.T) {
	for file, want := range map[string]int{"/dev/nvidia0": 0, "/dev/nvidia12": 12, "/dev/nvidiactl": -1, "/dev/nvidia-uvm": -1, "3": -1} {
		if got, ok := minorOf(file); ok != (want >= 0) || (ok && got != want) {
			t.Errorf("%s: got %d, %t; want %d", file, got, ok, want)
		}
	}
}

func TestDriverErrorsKeepTheirKind(t *testing.T) {
	relayed := func(err error) error { return newDriverResult(nvsmi.Report{}, err).err() }
	for _, want := range []error{nil, nvsmi.ErrNotInstalled, nvsmi.ErrTimeout, &nvsmi.OutputError{Fault: nvsmi.Mismatch}} {
		if got := relayed(want); !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	if relayed(errors.New("killed")) == nil {
		t.Error("got no error for an unknown failure, want one")
	}
}
