package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestWarningsAboutCleaning(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(d time.Duration) *time.Time { return new(now.Add(-d)) }
	for _, c := range []struct {
		count wire.ThingCount
		want  string
	}{
		{wire.ThingCount{Resting: 9, OutOfService: 1}, ""},
		{wire.ThingCount{Dirty: 1, DirtySince: ago(maxUnattended)}, ""},
		{wire.ThingCount{Dirty: 1, DirtySince: ago(2 * time.Minute)}, "CUSTOM_BOARD of b1 has been dirty for 2 minutes, and no cleaner is at work"},
		{wire.ThingCount{Dirty: 3, Cleaning: 1, DirtySince: ago(maxDirty)}, ""},
		{wire.ThingCount{Dirty: 3, Cleaning: 1, DirtySince: ago(61 * time.Minute)}, "CUSTOM_BOARD of b1 has been dirty for 61 minutes (3 are dirty)"},
		{wire.ThingCount{Failed: 2, FailedOn: []string{"b2", "b3"}}, "the last cleaning of 2 CUSTOM_BOARD has failed, on b2, b3"},
	} {
		c.count.ResourceClass, c.count.DirtyOn = "CUSTOM_BOARD", "b1"
		status := &wire.Status{Now: now, Things: []wire.ThingCount{c.count}}
		if got := strings.Join(ResourceWarnings(status, true), "\n"); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.count, got, c.want)
		}
		if got := ResourceWarnings(status, false); got != nil {
			t.Errorf("%+v in a part of the cluster: got %q, want no warning", c.count, got)
		}
	}
}
