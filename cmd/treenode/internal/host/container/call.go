package container

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file tells whether a container that treenode does not start itself ends with its job.

// ClaimPlaceholder ends the value of TREENODE_CONSUMER while a script is checked, because the claim does not exist yet. A command
// lacks it if the user's own shell has expanded the variable.
const ClaimPlaceholder = "UUID-OF-THE-CLAIM"

// labelOption is how a script gives a container the job's label.
const labelOption = `--label "` + Label + `=$TREENODE_CONSUMER"`

// joinedLabel matches the option before a label in the same word.
var joinedLabel = lazyregexp.New(`^(--label=|-l=?)`)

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

// call is what a command line of docker, nvidia-docker or podman does.
type call struct {
	// verb is the subcommand, such as "run".
	verb string
	// starts is set if the call may start work in a container.
	starts, isCompose bool
	// namesDaemon is set if an option chooses the daemon.
	namesDaemon bool
	// isOwn is set if the container has the job's label, or is in the job's project of Compose.
	isOwn, asksForAllGPUs bool
	// mayBeOwn is set if isOwn is, or if options that can't be read may have the label.
	mayBeOwn bool
	// mayDetach is set if the container may still run when the call returns.
	mayDetach bool
}

// parseCall reads a command line, in which unknown stands for the computed parts.
func parseCall(args []string, unknown string, scriptNamesLabel bool) (c call) {
	globals, rest := parseOptions(args[1:])
	c.isCompose = len(rest) > 0 && rest[0] == "compose"
	if c.isCompose || (len(rest) > 0 && rest[0] == "container") {
		var more []option
		more, rest = parseOptions(rest[1:])
		globals = append(globals, more...)
	}
	if len(rest) == 0 {
		return c
	}
	options, operands := parseOptions(rest[1:])
	if slices.Contains(options, option{"--help", "true"}) {
		return c
	}
	c.verb, c.namesDaemon = rest[0], namesDaemon(globals)
	c.starts = slices.Contains([]string{"run", "exec", "start", "restart", "unpause", "up", "scale", "watch"}, c.verb)
	if c.isCompose {
		c.starts = c.starts || strings.HasPrefix(c.verb, unknown)
		c.isOwn = namesClaim((&Command{options: globals}).last("-p", "--project-name").value, projectPrefix, unknown)
		c.mayBeOwn, c.mayDetach = c.isOwn, true
		return c
	}
	if c.verb == "run" {
		line := strings.Join(rest, " ")
		mayHaveMoreOptions := len(operands) > 0 && strings.HasPrefix(operands[0], unknown) // that word may also be the image
		// A label after the image is an argument of the container's program.
		beforeImage := line
		if !mayHaveMoreOptions {
			beforeImage = strings.Join(rest[:len(rest)-len(operands)], " ")
		}
		c.isOwn = slices.ContainsFunc(strings.Fields(beforeImage), func(word string) bool {
			return namesClaim(joinedLabel.ReplaceAllString(word, ""), Label+"=", unknown)
		})
		c.asksForAllGPUs = allGPUs.MatchString(line)
		c.mayBeOwn = c.isOwn || strings.Contains(line, "--label-file") || (mayHaveMoreOptions && scriptNamesLabel)
		c.mayDetach = (mayHaveMoreOptions && !c.isOwn) || (&Command{options: options}).last("-d", "--detach").isOn()
	}
	return c
}

// namesClaim reports whether a word is a prefix and the UUID of the job's claim. Quoted code has lost the unknown
// before ClaimPlaceholder, or has an underscore in its place.
func namesClaim(word, prefix, unknown string) bool {
	before, found := strings.CutSuffix(word, ClaimPlaceholder)
	return found && slices.Contains([]string{prefix + unknown, prefix, prefix + "_"}, before)
}

// namesDaemon reports whether docker's global options choose a daemon.
func namesDaemon(globals []option) bool {
	return (&Command{options: globals}).last("-H", "--host", "-c", "--context").value != ""
}

// Caller is the statement of a script that calls docker.
type Caller struct {
	// Place names the statement in a message.
	Place    string
	UsesSudo bool
	// SetsDaemon is set if the script has set a variable that chooses the daemon.
	SetsDaemon bool
	// NamesLabel is set if the script has Label anywhere, so that computed options may have it.
	NamesLabel bool
	// RunsTreenode is set if the container's command makes a claim of its own.
	RunsTreenode bool
}

// Calls collects what the calls of docker in a job's scripts leave to the daemon.
type Calls struct {
	// Unstoppable is the refusal for a job with a licence or an id. It is nil if the job could stop all its containers.
	Unstoppable error
	// hasOwn is set once a container of the job may run in the background. A later "docker exec" counts as using that container.
	hasOwn bool
	// hasOutside is set if a container needs outsideWarning. caveat is the warning otherwise, or "".
	hasOutside bool
	caveat     string
}

// Add adds the next command line of docker, nvidia-docker or podman, in which unknown stands for the computed parts.
func (s *Calls) Add(args []string, unknown string, by Caller) {
	c := parseCall(args, unknown, by.NamesLabel)
	if !c.starts {
		return
	}
	switch {
	case c.verb == "exec" && !c.isCompose && s.hasOwn:
		c.mayBeOwn, s.caveat = true, cmp.Or(s.caveat, execWarning)
	case c.isCompose && c.isOwn:
		s.caveat = composeWarning
	case (!c.isOwn || c.asksForAllGPUs) && !by.RunsTreenode:
		s.hasOutside = true
	}
	s.hasOwn = s.hasOwn || (c.mayBeOwn && c.mayDetach)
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
		return "first start that container in the same script, with docker run --detach " + labelOption
	}
	return "start a new container in a script, with docker run " + labelOption // a container keeps the label of the job that has created it
}

// Merge adds the findings for another job of the same sweep.
func (s *Calls) Merge(other Calls) {
	s.Unstoppable = cmp.Or(s.Unstoppable, other.Unstoppable)
	s.hasOutside, s.caveat = s.hasOutside || other.hasOutside, cmp.Or(s.caveat, other.caveat)
}

// Warning returns the lines of a warning if a container is not limited to the job's time and GPUs, or else nil.
func (s Calls) Warning() []string {
	switch {
	case s.hasOutside:
		return outsideWarning
	case s.caveat != "":
		return []string{s.caveat}
	}
	return nil
}
