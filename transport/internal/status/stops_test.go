package status

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func TestAddStops(t *testing.T) {
	now, own, outer := time.Unix(1000, 0), tree.UUID{1}, tree.UUID{2}
	in := func(d time.Duration) *time.Time { return new(now.Add(d)) }
	for name, c := range map[string]struct {
		holder wire.StatusHolder
		stop   cluster.JobStop
		want   time.Duration
	}{
		"a report":                   {wire.StatusHolder{Until: in(time.Hour)}, cluster.JobStop{Consumer: own, In: time.Minute}, time.Minute},
		"a grace before the end":     {wire.StatusHolder{Until: in(time.Hour)}, cluster.JobStop{Consumer: own, In: time.Minute, BeforeEnd: true}, 59 * time.Minute},
		"an outer job that stops":    {wire.StatusHolder{StopsAt: in(time.Hour), StopsWith: outer.String()}, cluster.JobStop{Consumer: outer}, 0},
		"a past time without report": {wire.StatusHolder{StopsAt: in(-time.Hour)}, cluster.JobStop{Consumer: outer}, time.Millisecond},
	} {
		c.holder.Consumer = own.String()
		status := &wire.Status{Now: now, Others: []wire.OtherClaim{{Holder: c.holder}}}
		AddStops(status, []cluster.JobStop{c.stop})
		if got := status.Others[0].Holder.StopsAt; got == nil || got.Sub(now) != c.want {
			t.Errorf("%s: got the stop %v, want %v", name, got, now.Add(c.want))
		}
	}
}
