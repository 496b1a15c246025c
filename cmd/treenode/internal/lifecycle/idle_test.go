package lifecycle

import (
	"reflect"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/nvsmi"
)

func (b *box) lastReading() (reading *hardware.NVIDIAReading) {
	b.set(func() { reading = b.reading })
	return reading
}

// read is a pass of the agent, and the pause after it. Another card is always busy.
func (b *box) read(percent int, usedMiB int64, pause time.Duration) {
	time.Sleep(time.Second)
	cards := []nvsmi.Card{
		{UUID: "GPU-1", Utilization: 100, Usage: nvsmi.Usage{UsedMiB: 80_000}},
		{UUID: "GPU-0", Utilization: percent, Usage: nvsmi.Usage{UsedMiB: usedMiB}},
	}
	b.set(func() { b.reading = &hardware.NVIDIAReading{Report: nvsmi.Report{Cards: cards}, At: time.Now()} })
	time.Sleep(pause)
}

func TestRecordHasGPUUse(t *testing.T) {
	for name, c := range map[string]struct {
		percents []int
		want     *client.JobGPUUse
	}{
		"no reading":    {},
		"some readings": {[]int{0, 90, -1, 60}, &client.JobGPUUse{MeanUtilization: 50, PeakMemoryMiB: 900}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				b.read(100, 70_000, time.Second) // of the previous job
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
