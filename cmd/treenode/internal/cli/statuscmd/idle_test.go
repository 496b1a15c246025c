package statuscmd

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

func TestFormatSaysWhyIdleClaimsAreSpared(t *testing.T) {
	host := wire.HostStatus{Name: "gpu-1"}
	for _, holder := range []wire.StatusHolder{
		{Consumer: "aaaaaaaa-0", User: "ann", IdleSpared: "no job is waiting"},
		{Consumer: "aaaaaaaa-0", User: "ann", IdleSpared: "no job is waiting"},
		{Consumer: "bbbbbbbb-0", User: "bob", IdleSpared: "no job is waiting"},
		{Consumer: "cccccccc-0", User: "cyd"},
	} {
		host.GPUs = append(host.GPUs, wire.GPUStatus{Count: 1, State: wire.GPUClaimed, Holder: &holder})
	}
	got := format(&wire.Status{Hosts: []wire.HostStatus{host}}, client.StatusFilter{}, layout{})
	if want := "\nBeyond the idle limit: aaaaaaaa (ann), bbbbbbbb (bob).\n  Spared because no job is waiting.\n"; !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s\nwant it to end with%s", got, want)
	}
}
