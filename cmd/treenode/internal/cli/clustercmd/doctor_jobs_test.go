package clustercmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestCheckStuckJobs(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) *time.Time { return new(now.Add(-d)) }
	for name, test := range map[string]struct {
		hold wire.Hold
		want []string // in the only finding; nil for none
	}{
		"no end":           {hold: wire.Hold{LeaseSeconds: 30}},
		"a timed claim":    {hold: wire.Hold{Until: ago(time.Hour)}},
		"just over":        {hold: wire.Hold{LeaseSeconds: 30, Until: ago(time.Minute)}},
		"in its grace":     {hold: wire.Hold{LeaseSeconds: 30, Until: ago(5 * time.Minute), GraceSeconds: 600}},
		"uncertain time":   {hold: wire.Hold{LeaseSeconds: 30, Until: ago(time.Hour), UncertainSeconds: 7200}},
		"stuck, anonymous": {wire.Hold{LeaseSeconds: 30, Until: ago(time.Hour)}, []string{"an unknown user on an unknown host"}},
		"stuck": {
			wire.Hold{User: "ann", LeaseSeconds: 30, Until: ago(5 * time.Minute), GraceSeconds: 60, Details: &wire.ConsumerDetails{Host: "gpu-2"}},
			[]string{"53999fda", "ann on gpu-2 should have ended 4m0s ago"},
		},
	} {
		test.hold.Consumer = "53999fda-0000-7000-8000-000000000001"
		var f findings
		checkStuckJobs(func(yield func(wire.Hold, error) bool) { yield(test.hold, nil) }, now, &f)
		if len(f) != min(1, len(test.want)) {
			t.Errorf("%s: got %v, want a finding: %t", name, f, test.want != nil)
		}
		for _, want := range test.want {
			if !strings.Contains(fmt.Sprint(f), want) {
				t.Errorf("%s: got %v, want %q in it", name, f, want)
			}
		}
	}
}
