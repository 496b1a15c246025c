package container

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file tells whether a container that treenode does not start itself ends with its job.

// labelOption is how a script gives a container the job's label.
const labelOption = `--label "` + Label + `=$TREENODE_CONSUMER"`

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

// composeFiles are the files that Compose reads from its directory if no option names one.
var composeFiles = []string{
	"compose.yaml", "compose.yml", "compose.override.yaml", "compose.override.yml",
	"docker-compose.yaml", "docker-compose.yml", "docker-compose.override.yaml", "docker-compose.override.yml",
}

// Call is what a command line of docker, nvidia-docker or podman does.
type Call struct {
	// Starts is set if it starts work in a container.
	Starts bool
	// FollowsRecipe is set if the container has the job's label, and does not ask for all GPUs.
	FollowsRecipe bool
	// creates is set if it makes a container, as opposed to using one that exists.
	creates bool
	// isPodman is set if the container's processes descend from the job, and so end with it.
	isPodman bool
	// namesDaemon is set if an option chooses the daemon.
	namesDaemon bool
	hasLabel    bool
	// mayHaveMoreOptions is set if a computed word follows the options. It may be the image, or further options.
	mayHaveMoreOptions bool
	// files are the files that Compose may read. It is empty for other commands.
	files []string
}

// CallOf reads a command line, in which unknown stands for the computed parts.
func CallOf(args []string, unknown string) (c Call) {
	globals, rest := parseOptions(args[1:])
	var files []string
	if len(rest) > 0 && rest[0] == "compose" {
		var options []option
		options, rest = parseOptions(rest[1:])
		globals, files = append(globals, options...), filesOfCompose(options)
	} else if len(rest) > 0 && rest[0] == "container" {
		rest = rest[1:]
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
		FollowsRecipe: hasLabel && !allGPUs.MatchString(line),
		creates:       slices.Contains([]string{"run", "create", "up"}, rest[0]),
		isPodman:      filepath.Base(args[0]) == "podman",
		namesDaemon:   namesDaemon(globals),
		hasLabel:      hasLabel || strings.Contains(line, "--label-file"),
		files:         files,

		mayHaveMoreOptions: len(operands) > 0 && strings.HasPrefix(operands[0], unknown),
	}
}

// namesDaemon reports whether docker's global options choose a daemon.
func namesDaemon(globals []option) bool {
	return (&Command{options: globals}).last("-H", "--host", "-c", "--context").value != ""
}

func filesOfCompose(options []option) (files []string) {
	for _, o := range options {
		if o.name == "-f" || o.name == "--file" {
			files = append(files, o.value)
		}
	}
	if files == nil {
		return composeFiles
	}
	return files
}

// Caller is the statement of a script that makes a Call.
type Caller struct {
	// Place names the statement in a message.
	Place string
	// Env is the job's environment.
	Env      []string
	UsesSudo bool
	// NamesLabel is set if the script has Label anywhere. Computed options, or a file that the script writes, may then have it.
	NamesLabel bool
	// Read returns the text of a file that the statement names, or nil.
	Read func(path string) []byte
}

// Calls follows the calls of a job's scripts in their order.
type Calls struct {
	// hasLabelled is set once a call has made a container with the label. Later calls of "exec" and "start" count as using that container.
	hasLabelled bool
}

// Add returns an error if the call starts work that the job could not stop, and that could therefore outlive a licence. The job finds
// its containers by their label, in its own daemon, and without sudo. A trap is no substitute, because it does not run after SIGKILL.
func (s *Calls) Add(c Call, by Caller) error {
	labels := c.creates && c.mayHaveLabel(by)
	s.hasLabelled = s.hasLabelled || labels
	var remedy string
	switch {
	case !c.Starts || c.isPodman:
		return nil
	case c.namesDaemon:
		remedy = "call docker without --host and --context"
	case by.UsesSudo && (c.files != nil || localDaemon(by.Env) == ""): // sudo keeps the job's variables from Compose
		remedy = "call docker without sudo"
	case labels, !c.creates && s.hasLabelled:
		return nil
	case c.files != nil:
		remedy = `start the services in this job, each with labels: ["` + Label + `=${TREENODE_CONSUMER}"] in Compose's file`
	case c.creates:
		remedy = "call it in a script with " + labelOption
	default:
		remedy = "create the container in this job, with " + labelOption
	}
	return fmt.Errorf(`%s starts work in a container that treenode could not stop, so the job's licence or id could be given out again while that work runs. `+
		`Make "docker run" itself the job's command, or %s`, by.Place, remedy)
}

func (c Call) mayHaveLabel(by Caller) bool {
	if c.hasLabel || c.files == nil {
		return c.hasLabel || (c.mayHaveMoreOptions && by.NamesLabel)
	}
	var text []byte
	for _, file := range c.files {
		text = append(text, by.Read(file)...)
	}
	return bytes.Contains(text, []byte(Label)) || (text == nil && by.NamesLabel)
}
