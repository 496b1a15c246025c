package lifecycle

import (
	"errors"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/transport/wire"
)

func TestWaitEndsWhenTheLastMachineLeaves(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.must(b.admin.ClaimFound(t.Context(), oneGPU()))
		j := b.start(nil).awaitState(Waiting)
		b.set(func() { b.host = "" })
		time.Sleep(time.Minute) // the agent may create the run directory again
		j.awaitState(Waiting)
		b.store.Always(clienttest.LostRequest)
		j.wantEnd(process.CodeFailed)
		if !errors.Is(j.err, errMachineLeft) {
			t.Errorf("got the error %v, want %v", j.err, errMachineLeft)
		}
	})
}

func TestWaitEndsOnlyIfNeitherSideHasTheAgent(t *testing.T) {
	for _, c := range []struct {
		status    wire.Waiting
		fromAgent bool
		host      string
		want      error
	}{
		{wire.Waiting{Reason: wire.BecauseOutOfService}, true, "", errMachineLeft},
		{wire.Waiting{Reason: wire.BecauseOutOfService}, true, hostUUID, nil},
		{wire.Waiting{Cause: client.WaitingForCluster}, false, "", nil},
	} {
		r := &runner{fromAgent: c.fromAgent, machine: Machine{Dir: &box{host: c.host}}}
		if err := r.checkMachineRemains(c.status); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v, want %v", c, err, c.want)
		}
	}
}
