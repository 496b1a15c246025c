package lifecycle

import (
	"reflect"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

func (b *box) lastReading() (reading *hardware.NVIDIAReading) {
	b.set(func() { reading = b.reading })
	return reading
}

// read simulates one reading by the agent, and then pauses. The reading includes a second card, which is always busy.
func (b *box) read(percent int, usedMiB int64, pause time.Duration) {
	time.Sleep(time.Second)
	cards := []nvsmi.Card{
		{UUID: "GPU-1", Utilization: 100, UsedMiB: 80_000},
		{UUID: "GPU-0", Utilization: percent, UsedMiB: usedMiB},
	}
	b.set(func() { b.reading = &hardware.NVIDIAReading{Report: nvsmi.Report{Cards: cards}, At: time.Now()} })
	time.Sleep(pause)
}

func TestRecordHasGPUUse(t *testing.T) {
	for name, c := range map[string]struct {
		percents []int
		shared   bool
		want     *client.JobGPUUse
	}{
		"no reading":    {},
		"some readings": {percents: []int{0, 90, -1, 60}, want: &client.JobGPUUse{MeanUtilization: 50, PeakMemoryMiB: 900}},
		"shared GPU":    {percents: []int{90}, shared: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				if c.shared {
					b.must(b.admin.PutInventories(t.Context(), gpuUUID, map[string]wire.Inventory{gpu.Class: {Total: 1, AllocationRatio: 2}}))
				}
				b.read(100, 70_000, time.Second) // this reading belongs to the previous job
				j := b.start(nil).awaitState(Running)
				time.Sleep(2 * useInterval)
				for i, percent := range c.percents {
					b.read(percent, int64(10*percent), time.Duration(i+2)*useInterval)
				}
				close(j.exit)
				j.wantEnd(0)
				list, err := b.admin.Jobs(t.Context(), client.JobQuery{})
				if err != nil || len(list.Jobs) != 1 {
					t.Fatalf("got %+v, %v; want one job", list.Jobs, err)
				}
				if got := list.Jobs[0].GPUUse; !reflect.DeepEqual(got, c.want) {
					t.Errorf("got %+v, want %+v", got, c.want)
				}
			})
		})
	}
}

// giveNotice gives a named claim a notice, as the leader would. It returns the operation that stops the claim.
func (b *box) giveNotice(name string) tree.StopIdle {
	b.t.Helper()
	id, _ := tree.ParseUUID(b.consumer(name))
	claim, _ := b.store.Node.View().Tree.FindConsumer(id)
	hold, _ := claim.Hold()
	b.propose(tree.SetUserLimit{User: claim.User(), Class: tree.IdleClass, Amount: 900}, tree.GiveIdleNotice{Consumer: id, Revision: hold.Revision})
	b.wantNotice(name, true)
	return tree.StopIdle{Consumer: id, Revision: hold.Revision}
}

func (b *box) propose(ops ...tree.Op) {
	b.t.Helper()
	id, err := b.store.Node.RequestID()
	b.must(wire.Result{}, err)
	result, err := b.store.Node.Propose(b.t.Context(), fsm.Command{RequestID: id, Txn: tree.Txn{Ops: ops}})
	if err != nil || result.Refused != nil {
		b.t.Fatalf("got %v and %v, want no error", err, result.Refused)
	}
}

func (b *box) wantNotice(name string, want bool) {
	b.t.Helper()
	hold, _, err := b.admin.HoldOf(b.t.Context(), name, "")
	if got := hold.IdleStopAt != nil; got != want || err != nil {
		b.t.Errorf("%s has a notice: %t, %v; want %t", name, got, err, want)
	}
}

// claimAs makes a timed claim of a user with one GPU.
func (b *box) claimAs(user, name string) {
	claim := oneGPU()
	claim.User, claim.Project, claim.Name, claim.ForSeconds = user, "ml", name, 3600
	b.must(b.admin.ClaimFound(b.t.Context(), claim))
}

func TestIdleStopHasItsOwnCause(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		j := b.start(func(s *runArgs) { s.Request.User, s.Request.Project, s.Request.Name = "ann", "ml", "idle" }).awaitState(Running)
		stop, at := b.giveNotice("idle"), time.Now().Add(15*time.Minute)
		j.awaitWarning("it is stopped after " + at.Format("15:04"))
		b.propose(stop)
		j.wantEnd(process.CodeExpired)
		if j.result.Cause != process.Idle {
			t.Errorf("got the cause %d, want %d", j.result.Cause, process.Idle)
		}
		if got := j.killed.Sub(j.terminated); got != 20*time.Second {
			t.Errorf("got a grace period of %v, want 20s", got)
		}
	})
}

func TestNewJobWithdrawsNoticeOfItsClaim(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		b.claimAs("ann", "notebook")
		b.giveNotice("notebook")
		b.start(func(s *runArgs) { s.Claim, s.Outer = "notebook", []string{b.consumer("notebook")} }).awaitState(Running)
		time.Sleep(time.Second)
		b.wantNotice("notebook", false)
		b.giveNotice("notebook")
		time.Sleep(2 * outerInterval)
		b.wantNotice("notebook", true)
	})
}

// The cluster does not know that a job on an existing claim runs inside another.
func TestInnerJobWithdrawsNoticeOfOuter(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.claimAs("ann", "notebook")
		b.must(b.admin.CreateProvider(t.Context(), wire.CreateProvider{Name: "gpu-1", Parent: hostUUID}))
		b.must(b.admin.SetInventories(t.Context(), "gpu-1", map[string]wire.Inventory{gpu.Class: {Total: 1}}))
		b.claimAs("ann", "outer")
		inner := b.start(func(s *runArgs) { s.Claim, s.Outer = "notebook", []string{b.consumer("outer")} }).awaitState(Running)
		time.Sleep(time.Second)
		b.giveNotice("outer")
		time.Sleep(outerInterval)
		b.wantNotice("outer", false)

		close(inner.exit)
		inner.wantEnd(0)
		b.giveNotice("outer")
		time.Sleep(2 * outerInterval)
		b.wantNotice("outer", true)
	})
}
