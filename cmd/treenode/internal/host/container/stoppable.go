package container

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
)

// This file tells whether a container that treenode does not start itself ends with its job.

// labelOption is how a script gives a container the job's label.
const labelOption = `--label "` + Label + `=$TREENODE_CONSUMER"`

// IsLicence reports whether a resource class is something like a licence or an id, which must not be given out again while a
// container uses it. The agent withholds a GPU that is in use, and a shortage of CPUs, memory or disk gives no wrong result.
func IsLicence(class string) bool {
	return !slices.Contains(devicelock.GPUClasses, class) && !slices.Contains([]string{"VCPU", "PCPU", "MEMORY_MB", "DISK_GB"}, class)
}

// HasLicence reports whether amounts have a class for which IsLicence is true.
func HasLicence(amounts map[string]int64) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(amounts)), IsLicence)
}

var outsideWarning = []string{
	`warning: the container starts outside this job. It is not limited to the claimed GPUs, and can outlive the claim. ` +
		`Make "docker run" itself the job's command, ` +
		`or give it --gpus "\"device=$NVIDIA_VISIBLE_DEVICES\"" --label "treenode.claim=$TREENODE_CONSUMER" in a script, or put "treenode run" inside the container:`,
	`  docker run --rm --gpus all --network host -v /run/treenode:/run/treenode:ro -v ~/.config/treenode:/config/treenode:ro -e XDG_CONFIG_HOME=/config ` +
		`-v "$(command -v treenode)":/usr/local/bin/treenode:ro IMAGE treenode run --gpus 1 -- COMMAND`,
}

// These warnings are for a container that ends with its job, as far as treenode can tell.
const (
	composeWarning = `warning: treenode does not read Compose's files. If a service uses GPUs, give it only those of $NVIDIA_VISIBLE_DEVICES`
	execWarning    = `warning: the work of "docker exec" ends with this job only if its container has the job's label`
)

// Caller is the statement of a script that calls docker.
type Caller struct {
	// Place names the statement in a message.
	Place    string
	UsesSudo bool
	// SetsDaemon is set if the script has set a variable that chooses the daemon.
	SetsDaemon bool
	// NamesLabel is set if the script has Label anywhere, so that computed options or a file of labels may have it.
	NamesLabel bool
	// KeepsOutput is set if the script reads the call's output, which may be a container's ID.
	KeepsOutput bool
	// RunsTreenode is set if the container's command makes a claim of its own.
	RunsTreenode bool
}

// Calls collects what the calls of docker in a job's scripts leave to the daemon.
type Calls struct {
	// Unstoppable is the refusal for a job with a licence or an id. It is nil if the job could stop all its containers.
	Unstoppable error
	// own has the names of the job's containers that may run in the background so far, with "" for one without a name.
	own []string
	// hasComputedName is set if the script may refer to one of them by a computed name or by its ID.
	hasComputedName bool
	// These are set if a call needs outsideWarning, composeWarning or execWarning.
	hasOutside, hasCompose, hasDoubtfulExec bool
}

// Add adds the next command line of docker, nvidia-docker or podman, in which unknown stands for the computed parts.
func (s *Calls) Add(args []string, unknown string, by Caller) {
	c := parseCall(args, unknown, by.NamesLabel)
	if !c.starts {
		return
	}
	isExec, isComputed := c.verb == "exec" && !c.isCompose, strings.Contains(c.container, unknown)
	switch {
	case isExec && !isComputed && slices.Contains(s.own, c.container):
		c.mayBeOwn = true
	case isExec && len(s.own) > 0 && (isComputed || s.hasComputedName):
		c.mayBeOwn, s.hasDoubtfulExec = true, true
	case c.isCompose && c.isOwn:
		s.hasCompose = true
	case (!c.isOwn || c.asksForAllGPUs) && !by.RunsTreenode:
		s.hasOutside = true
	}
	if c.mayBeOwn && c.mayDetach {
		s.own, s.hasComputedName = append(s.own, c.container), s.hasComputedName || isComputed || by.KeepsOutput
	}
	// Podman's containers descend from the job, and so end with it.
	if remedy := c.remedy(by); remedy != "" && s.Unstoppable == nil && filepath.Base(args[0]) != "podman" {
		s.Unstoppable = fmt.Errorf(`%s starts work in a container that treenode could not stop, so the job's licence or id could be given out again `+
			`while that work runs. Make "docker run" itself the job's command, or %s`, by.Place, remedy)
	}
}

// remedy says what must change so that the job can stop the call's container, or returns "" if it can. The job finds its containers
// in its own daemon, and without sudo. A trap is no substitute, because it does not run after SIGKILL.
func (c call) remedy(by Caller) string {
	switch {
	case by.UsesSudo:
		return "call docker without sudo"
	case c.namesDaemon || by.SetsDaemon:
		return "choose the daemon with DOCKER_HOST or DOCKER_CONTEXT before you start the job, and not within it"
	case c.mayBeOwn:
		return ""
	case c.isCompose:
		return `call Compose in a script, each time with -p "` + projectPrefix + `$TREENODE_CONSUMER" as its first option`
	case c.verb == "run":
		return "call it in a script with " + labelOption
	case c.verb == "exec":
		return "first start that container in the same script, with docker run --detach --name NAME " + labelOption
	}
	return "start a new container in a script, with docker run " + labelOption // a container keeps the label of the job that has created it
}

// Merge adds the findings for another job of the same sweep.
func (s *Calls) Merge(other Calls) {
	s.Unstoppable = cmp.Or(s.Unstoppable, other.Unstoppable)
	s.hasOutside = s.hasOutside || other.hasOutside
	s.hasCompose = s.hasCompose || other.hasCompose
	s.hasDoubtfulExec = s.hasDoubtfulExec || other.hasDoubtfulExec
}

// Warning returns the lines of a warning if a container is not limited to the job's time and GPUs, or else nil.
func (s Calls) Warning() (lines []string) {
	if s.hasOutside {
		return outsideWarning
	}
	if s.hasCompose {
		lines = append(lines, composeWarning)
	}
	if s.hasDoubtfulExec {
		lines = append(lines, execWarning)
	}
	return lines
}
