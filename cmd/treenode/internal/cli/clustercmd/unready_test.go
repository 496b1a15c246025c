package clustercmd

import (
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestStalledMemberIsNotAvailable(t *testing.T) {
	var members []wire.Member
	for _, id := range []string{"n1", "n2", "n3", "n4"} {
		members = append(members, wire.Member{ID: id, Role: "voter", Healthy: true})
	}
	members[2].Unready = "stalled"
	if got := conditionOf(members[2], 1); got != "stalled" {
		t.Errorf("the condition is %q, want \"stalled\"", got)
	}
	const want = "The cluster now has 3 nodes (away: n3). One more failure would stop it."
	if got := toleranceWithout(members, "n4"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReadyEndpointIsPreferred(t *testing.T) {
	all := []endpointStatus{
		{url: "stalled", status: wire.Cluster{ClusterID: "c", LeaderID: "n1", Unready: "stalled"}},
		{url: "ready", status: wire.Cluster{ClusterID: "c", LeaderID: "n1"}},
	}
	if got := majorityEndpoint(all).url; got != "ready" {
		t.Errorf("got the %s endpoint, want the ready one", got)
	}
}
