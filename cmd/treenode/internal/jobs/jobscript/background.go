package jobscript

import (
	"slices"
	"strings"
)

// This file finds a script that ends while its work still runs in the background.

// builtins are the commands of sh and bash that neither run a program nor wait for one.
const builtins = ": [ alias bg break caller cd continue dirs disown echo exit false getopts hash history jobs kill logout mapfile popd " +
	"printf pushd pwd read readarray return set shift shopt test times trap true type ulimit umask unalias unset"

// work is a statement that runs a program, or waits for one.
type work struct {
	at           place
	inBackground bool
}

// noteWork follows a command that is no function.
func (s *shell) noteWork(at place, args []string) {
	onlyRedirects := len(args) == 1 && args[0] == "exec"
	isLabel := at.isCaptured && (args[0] == "date" || args[0] == "hostname") // as in: echo "started at $(date)"
	if !onlyRedirects && !isLabel && !slices.Contains(strings.Fields(builtins), args[0]) {
		s.lastWork = &work{at: at}
	}
}

func (c *checker) finishBackground() {
	if c.lastWork == nil || !c.lastWork.inBackground || c.job.HasInput {
		return
	}
	c.report.LacksWait = true
	c.warn("wait", `%s starts a command with "&", and nothing waits for it. The job ends with the script, and then stops that command; add "wait" at the script's end`, c.lastWork.at)
}
