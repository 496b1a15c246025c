package dispatch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
)

// This file checks the image and the volumes of a job's container.

// checkImage returns this machine's reply about a job's container, if it has one. needs may be nil.
func checkImage(ctx context.Context, needs *order.Needs) reply {
	if needs == nil {
		return reply{}
	}
	found, lacks := needs.CheckImage(ctx)
	return reply{Lacks: cmp.Or(lacks, found.Older), Image: found}
}

// lacksProblem returns the problem of a reply with Lacks.
func (r *reply) lacksProblem() *problem {
	p := lacksProgram(r.Lacks)
	p.hasOlderImage = r.Image.Older != ""
	return p
}

// imageIsUnchecked reports whether a submission must ask a usable machine about its container. An earlier success does not
// count, because images and volumes change at any time.
func (f *Fleet) imageIsUnchecked(m *machine) bool {
	return f.Job.Needs.Image != nil && m.image.Load() == nil && f.problem(m) == nil
}

// allowOlderImages lets a job use older images if its flags allow only machines that have one. It reports whether it did.
func (f *Fleet) allowOlderImages(ctx context.Context) bool {
	isAlternative := func(m *machine) bool {
		p := f.problem(m)
		return !m.Unfit && (p == nil || !p.hasOlderImage)
	}
	if f.Job.Needs.Image == nil || slices.ContainsFunc(f.machines, isAlternative) {
		return false
	}
	f.Job.Needs.Image.AllowsOlder = true
	f.setKeys()
	for _, m := range f.machines {
		m.image.Store(nil)
	}
	f.checkAll(ctx, time.Now(), true)
	return true
}

// imageWarnings returns a warning for each usable machine on which the container would differ.
func (f *Fleet) imageWarnings() (lines []string) {
	for _, m := range f.machines {
		if found := m.image.Load(); found != nil && found.Warning != "" && !f.avoids(m) {
			lines = append(lines, "warning: the job may start on "+m.Name+", but "+found.Warning)
		}
	}
	return lines
}
