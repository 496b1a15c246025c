package jobscript

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file finds a script that ends while its work still runs in the background.

// builtins are the commands of sh and bash that neither run a program nor wait for one.
const builtins = ": [ alias bg break caller cd continue dirs disown echo exit false getopts hash history jobs kill logout mapfile popd " +
	"printf pushd pwd read readarray return set shift shopt test times trap true type ulimit umask unalias unset"

// statusCommands are the programs with which a script only reports what it has started.
const statusCommands = "date hostname nvidia-smi pgrep ps"

// maxStagger is how long a script may pause between the starts of its work.
const maxStagger = time.Hour

// briefPause and shortPause match the times below 10 and 100 seconds.
var briefPause, shortPause = lazyregexp.New(`^\d?(\.\d+)?s?$`), lazyregexp.New(`^(\d\ds?|1m)$`)

// work is a statement that runs a program, or waits for one.
type work struct {
	at           place
	inBackground bool
	// followsPause is set if the script has paused since it started other work in the background.
	followsPause bool
}

// noteWork follows a command that is no function.
func (s *shell) noteWork(at place, args []string) {
	switch name := filepath.Base(args[0]); {
	case name == "sleep":
		s.noteSleep(at, args[len(args)-1])
	case name == "kill" && s.pauses > 0 && !slices.Contains(args, "-0"): // as in "server & sleep 30; kill $!"
		s.noteForeground(at)
	case name == "exec" && len(args) == 1: // it only redirects
	case !slices.Contains(strings.Fields(builtins+" "+statusCommands), args[0]):
		s.noteForeground(at)
	}
}

// noteSleep tells a pause from a sleep that is the job's time limit, as in "server & sleep 8h".
func (s *shell) noteSleep(at place, length string) {
	isPause := at.inLoop || briefPause.MatchString(length) || (s.pauses > 0 && shortPause.MatchString(length))
	if at.inLoop || (s.lastWork != nil && s.lastWork.inBackground) {
		s.pauses++
	}
	if !isPause {
		s.lastWork = &work{at: at}
	}
}

func (s *shell) noteForeground(at place) { s.lastWork, s.pauses = &work{at: at}, 0 }

// loop follows the statements of a loop. A loop that pauses, and starts nothing, waits for the work in the background.
func (s *shell) loop(at place, body []*syntax.Stmt) {
	lastWork, pauses := s.lastWork, s.pauses
	at.inLoop = true
	s.statements(at, body)
	switch {
	case s.pauses <= pauses:
	case s.lastWork == lastWork:
		s.lastWork = &work{at: at}
	default:
		s.lastWork.followsPause = true
	}
}

func (c *checker) finishBackground() {
	if c.lastWork == nil || !c.lastWork.inBackground || c.job.HasInput {
		return
	}
	c.report.LacksWait = true
	if c.lastWork.followsPause {
		c.report.Pauses = maxStagger
	}
	c.warn("wait", `%s starts a command with "&", and nothing waits for it. The job ends with the script, and then stops that command; add "wait" at the script's end`, c.lastWork.at)
}
