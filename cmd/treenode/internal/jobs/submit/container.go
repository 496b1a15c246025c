package submit

import (
	"context"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the rules for jobs whose command is "docker run".

// ContainerOf returns the "docker run" of a job that asks for GPUs of its own, or nil for any other job.
func ContainerOf(q wire.Question, args []string) (*container.Command, error) {
	hasGPU := func(g wire.Group) bool { return devicelock.HasGPU(g.Resources) }
	if (q.GPUs == nil || q.GPUs.Count == 0) && !slices.ContainsFunc(q.Groups, hasGPU) {
		return nil, nil
	}
	return container.Parse(args)
}

// ImageFinder returns a Caller.ImageOf that asks this machine's Docker.
func ImageFinder(ctx context.Context) func(q wire.Question, args, env []string) *container.Image {
	versions := container.Versions{}
	return func(q wire.Question, args, env []string) *container.Image {
		command, _ := ContainerOf(q, args) // the submission checks the command, and the job's start does so again
		if command == nil {
			return nil
		}
		return versions.Image(ctx, command, env)
	}
}

// CheckContainers returns an error if a "docker run" would fail when its job or a later part starts, or would bypass its copy.
func (b *Batch) CheckContainers() error {
	names := map[string]bool{}
	for _, o := range b.Orders {
		args := dispatch.Convert[string](o.Job.Args)
		if o.Job.Copy != nil {
			if err := container.CheckCopy(args, string(o.Job.Copy.Project)); err != nil {
				return err
			}
		}
		command, err := ContainerOf(o.Request.Question, args)
		if command != nil {
			err = command.CheckBackground(o.Requeue > 0)
		}
		if command != nil && err == nil && o.RetryOf == "" { // a retry cannot change the name
			err = command.CheckName(names, o.MaxRunning != 1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
