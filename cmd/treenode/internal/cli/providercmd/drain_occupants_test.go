package providercmd

import (
	"reflect"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestOnlyStaleReportsAreOmitted(t *testing.T) {
	running, mayResume := wire.Unclaimed{Job: true}, wire.Unclaimed{Unconfirmed: true, Holder: wire.StatusHolder{Consumer: "c"}}
	got := occupants{unclaimed: []wire.Unclaimed{running, {Job: true, Unconfirmed: true}, mayResume}}.withoutStaleReports().unclaimed
	if want := []wire.Unclaimed{running, mayResume}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestUnclaimedInStatus(t *testing.T) {
	eva := wire.StatusHolder{User: "eva", PID: 7}
	got := unclaimedIn(wire.Status{Hosts: []wire.HostStatus{{Name: "host", GPUs: []wire.GPUStatus{
		{Provider: "a", State: wire.GPUUnclaimed, Holder: &eva},
		{Provider: "b", State: wire.GPUClaimed, Holder: &wire.StatusHolder{Consumer: "c"}},
		{Provider: "c", State: wire.GPUFree},
		{Provider: "d", State: wire.GPUUnclaimed, Holder: &eva},
	}}}})
	if want := []wire.Unclaimed{{Host: "host", Holder: eva, Providers: []string{"a", "d"}}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
