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
// It only warns of jobs with the same container name, because those work if each gets a machine of its own.
func (b *Batch) CheckContainers() error {
	uses, repeated := map[string]int{}, ""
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
		if err != nil {
			return err
		}
		if command == nil {
			continue
		}
		name, stays := command.Name()
		uses[name]++
		if name != "" && uses[name] > 1 && (stays || o.MaxRunning != 1) {
			repeated = name
		}
	}
	if repeated != "" {
		b.notef("warning: docker run --name %s: a job fails if the name is in use on its machine, and %d jobs have this name. "+
			"Leave the name out, or put {NAME} into it for each --each", repeated, uses[repeated])
	}
	return nil
}
