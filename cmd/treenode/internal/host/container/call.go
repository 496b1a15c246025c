package container

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file tells whether a container that treenode does not start itself ends with its job.

// allGPUs matches the options that give a container all GPUs.
var allGPUs = lazyregexp.New(`(--gpus[ =]|nvidia.com/gpu=)all\b`)

// IsLicence reports whether a resource class is something like a licence or an id, which must not be given out again while a
// container uses it. The agent withholds a GPU that is in use, and a shortage of CPUs, memory or disk gives no wrong result.
func IsLicence(class string) bool {
	return !slices.Contains(devicelock.GPUClasses, class) && !slices.Contains([]string{"VCPU", "PCPU", "MEMORY_MB", "DISK_GB"}, class)
}

// HasLicence reports whether amounts have a class for which IsLicence is true.
func HasLicence(amounts map[string]int64) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(amounts)), IsLicence)
}

// Call is what a command line of docker, nvidia-docker or podman does.
type Call struct {
	// Starts is set if it starts work in a container, and Stops if it ends a container.
	Starts, Stops bool
	// FollowsRecipe is set if the container has the job's label, and does not ask for all GPUs.
	FollowsRecipe bool
	// runsInDaemon is set for Docker's "run". Podman's containers descend from the job, and so end with it.
	runsInDaemon, mayHaveLabel bool
	// mayHaveMoreOptions is set if a computed word follows the options. It may be the image, or further options.
	mayHaveMoreOptions bool
}

// CallOf reads a command line, in which unknown stands for the computed parts.
func CallOf(args []string, unknown string) (c Call) {
	_, rest := parseOptions(args[1:])
	isCompose := len(rest) > 0 && rest[0] == "compose"
	if isCompose || (len(rest) > 0 && rest[0] == "container") {
		_, rest = parseOptions(rest[1:])
	}
	if len(rest) == 0 {
		return c
	}
	options, operands := parseOptions(rest[1:])
	if slices.Contains(options, option{"--help", "true"}) {
		return c
	}
	line := strings.Join(rest, " ")
	hasLabel := strings.Contains(line, Label+"=")
	return Call{
		Starts:        slices.Contains([]string{"run", "exec", "start", "up"}, rest[0]),
		Stops:         slices.Contains([]string{"stop", "kill", "rm"}, rest[0]),
		FollowsRecipe: hasLabel && !allGPUs.MatchString(line),
		runsInDaemon:  rest[0] == "run" && !isCompose && filepath.Base(args[0]) != "podman",
		mayHaveLabel:  hasLabel || strings.Contains(line, "--label-file"),

		mayHaveMoreOptions: len(operands) > 0 && strings.HasPrefix(operands[0], unknown),
	}
}

// MayOutlive reports whether the call is a "docker run" whose container a job with the given environment could not stop. The job
// finds a container by its label, and calls docker without sudo. If the script names the label anywhere, computed options may have it.
func (c Call) MayOutlive(usesSudo, scriptNamesLabel bool, env []string) bool {
	mayHaveLabel := c.mayHaveLabel || (c.mayHaveMoreOptions && scriptNamesLabel)
	return c.runsInDaemon && (!mayHaveLabel || (usesSudo && localDaemon(env) == ""))
}
