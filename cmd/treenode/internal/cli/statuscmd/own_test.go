package statuscmd

import (
	"reflect"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestOwnWaitingClaimsAreAddedOnce(t *testing.T) {
	first, shown, hidden := wire.QueuedClaim{ID: "a", Position: 1}, wire.QueuedClaim{ID: "b", Position: 2}, wire.QueuedClaim{ID: "c", Position: 193}
	got := wire.Queue{Claims: []wire.QueuedClaim{first, shown}, Omitted: 200}
	addWaiting(&got, []wire.QueuedClaim{shown, hidden})
	if want := (wire.Queue{Claims: []wire.QueuedClaim{first, shown, hidden}, Omitted: 199}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
