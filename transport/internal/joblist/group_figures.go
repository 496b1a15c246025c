package joblist

import (
	"math"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/wire"
)

// groupFigures collects the next start and the GPU use of the jobs of one name.
type groupFigures struct {
	next *cluster.QueueItem
	// measured is the total run time of the jobs that have a measurement. weighted is the sum of each such job's run time
	// multiplied by its mean utilization.
	measured, weighted float64
	peakMiB            uint32
}

func (f *groupFigures) add(e *Entry) {
	if e.Queued != nil && (f.next == nil || e.Queued.Position < f.next.Position) {
		f.next = e.Queued
	}
	if e.GPUUse.Measured {
		took := float64(max(1, e.Ended-e.Started))
		f.measured += took
		f.weighted += took * float64(e.GPUUse.MeanPercent)
		f.peakMiB = max(f.peakMiB, e.GPUUse.PeakMiB)
	}
}

func (f *groupFigures) show(g *wire.JobGroup) {
	if f.next != nil {
		g.Position = int64(f.next.Position)
		g.ExpectedStart = treetime.Optional(f.next.Start)
	}
	if f.measured > 0 {
		g.GPUUse = &wire.JobGPUUse{MeanUtilization: int64(math.Round(f.weighted / f.measured)), PeakMemoryMiB: int64(f.peakMiB)}
	}
}
