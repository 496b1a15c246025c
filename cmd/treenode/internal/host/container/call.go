package container

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file reads a call of docker in a script, of which some parts may be computed.

// ClaimPlaceholder ends the value of TREENODE_CONSUMER while a script is checked, because the claim does not exist yet. A command
// lacks it if the user's own shell has expanded the variable.
const ClaimPlaceholder = "UUID-OF-THE-CLAIM"

// labelFlag matches the option for a label up to its value, also after other short options.
var labelFlag = lazyregexp.New(`--label[\s=]+|\s-[ditPq]*l[\s=]*`)

// allGPUs matches the options that give a container all GPUs.
var allGPUs = lazyregexp.New(`(--gpus[ =]|nvidia.com/gpu=)all\b`)

// call is what a command line of docker, nvidia-docker or podman does.
type call struct {
	// verb is the subcommand, such as "run".
	verb string
	// container is the name that "run" gives its container, or the operand of "exec". It contains parseCall's unknown if it may be computed.
	container string
	// starts is set if the call may start work in a container.
	starts, isCompose bool
	// namesDaemon is set if an option chooses the daemon.
	namesDaemon bool
	// isOwn is set if the container has the job's label, or is in the job's project of Compose.
	isOwn, asksForAllGPUs bool
	// mayBeOwn is set if isOwn is, or if options that can't be read may have the label.
	mayBeOwn bool
	// mayDetach is set if the container may still run when the script goes on.
	mayDetach bool
}

// parseCall reads a command line, in which unknown stands for the computed parts.
func parseCall(args []string, unknown string, scriptNamesLabel bool) (c call) {
	globals, rest := parseOptions(args[1:])
	c.isCompose = len(rest) > 0 && rest[0] == "compose"
	if c.isCompose || (len(rest) > 0 && rest[0] == "container") {
		var more optionList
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
		c.isOwn = namesClaim(globals.last("-p", "--project-name").value, projectPrefix, unknown)
		c.container = unknown
		c.mayBeOwn, c.mayDetach = c.isOwn, true
		return c
	}
	if c.verb == "exec" && len(operands) > 0 {
		c.container = operands[0]
	}
	if c.verb == "run" {
		line := strings.Join(rest, " ")
		mayHaveMoreOptions := len(operands) > 0 && strings.HasPrefix(operands[0], unknown) // that word may also be the image
		// A label after the image is an argument of the container's program.
		beforeImage := line
		if !mayHaveMoreOptions {
			beforeImage = strings.Join(rest[:len(rest)-len(operands)], " ")
		}
		c.isOwn = slices.ContainsFunc(strings.Fields(labelFlag.ReplaceAllString(beforeImage, " --label=")), func(word string) bool {
			return namesClaim(word, "--label="+Label+"=", unknown)
		})
		c.asksForAllGPUs = allGPUs.MatchString(line)
		c.mayBeOwn = c.isOwn || (scriptNamesLabel && (mayHaveMoreOptions || strings.Contains(beforeImage, "--label-file")))
		c.container = options.last("--name").value
		// The shell may put a named container into the background.
		c.mayDetach = c.container != "" || (mayHaveMoreOptions && !c.isOwn) || options.last("-d", "--detach").isOn()
		if mayHaveMoreOptions {
			c.container = unknown
		}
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
func namesDaemon(globals optionList) bool {
	return globals.last("-H", "--host", "-c", "--context").value != ""
}
