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
const statusCommands = "date df free hostname nvidia-smi pgrep ps rocm-smi uptime whoami"

// viewers are the programs with which a script looks at a log. They are work only if they write or follow a file.
const viewers = "awk cat cut du egrep grep head less ls more sort stat tac tail tr uniq wc"

// maxPeekDelay is the longest sleep after which a script is taken to look at how its work has started.
const maxPeekDelay = 5 * time.Minute

// maxStagger is how long a script may pause between the starts of its work.
const maxStagger = time.Hour

// briefPause and shortPause match the times up to 10 and below 100 seconds.
var briefPause, shortPause = lazyregexp.New(`^(10|\d?(\.\d+)?)s?$`), lazyregexp.New(`^(\d\ds?|1m)$`)

// work is a statement that runs a program, or waits for one.
type work struct {
	at           place
	inBackground bool
	// followsPause is set if the script has paused since it started other work in the background.
	followsPause bool
	// isDetached is set if the work is started as if it could outlive the script, as with nohup.
	isDetached bool
	// slept is how long the script has slept since it started the work.
	slept time.Duration
	// awaited is set for a sleep that is the time limit of this work, unless the script then reports on the work.
	awaited *work
}

// isMonitor reports whether a statement only reports on the machine or on a log.
func isMonitor(stmt *syntax.Stmt) bool {
	return calls(stmt, statusCommands+" tail") && onlyCalls(&syntax.Stmt{Cmd: stmt.Cmd}, func(cmd *syntax.CallExpr) bool {
		return len(cmd.Args) == 0 || isListed(builtins+" "+statusCommands+" "+viewers+" sleep", cmd.Args[0].Lit())
	})
}

// isTimer reports whether a statement only sleeps.
func (s *shell) isTimer(stmt *syntax.Stmt) bool {
	cmd, ok := stmt.Cmd.(*syntax.CallExpr)
	if !ok || len(cmd.Args) == 0 {
		return false
	}
	return unwrap(s.expand(cmd.Args...)).args[0] == "sleep"
}

// isFollowOption reports whether an option makes tail wait for more lines.
func isFollowOption(arg string) bool {
	isShort := strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--")
	return strings.HasPrefix(arg, "--follow") || (isShort && strings.ContainsAny(arg, "fF"))
}

// noteWork follows a command that is no function. last is the word of its last argument.
func (s *shell) noteWork(at place, args []string, last *syntax.Word) {
	killsLast := mentions(last, "!")
	switch name := filepath.Base(args[0]); {
	case name == "sleep":
		s.noteSleep(at, args[len(args)-1])
	case name == "kill" && (s.pauses > 0 || killsLast) && !slices.Contains(args, "-0"): // as in "server & sleep 30; kill $pid"
		s.noteForeground(at)
	case name == "read" && s.job.HasInput: // the user decides when the job ends
		s.noteForeground(at)
	case name == "exec" && len(args) == 1: // it only redirects
	case name == "tail" && slices.ContainsFunc(args, isFollowOption):
		s.noteForeground(at)
	case name == "timeout" && len(args) > 2 && args[2] == "tail":
		s.noteSleep(at, args[1])
		s.notePeek()
	case !at.writesFile && (isListed(viewers, name) || (name == "sed" && slices.Contains(args, "-n"))):
		s.notePeek()
	case isListed("echo printf "+statusCommands, name):
		s.notePeek()
	case !isListed(builtins, args[0]):
		s.noteForeground(at)
	}
}

// notePeek follows a message, or a look at a log. A sleep before it has only given the work time to start.
func (s *shell) notePeek() {
	if s.lastWork != nil && s.lastWork.awaited != nil {
		s.lastWork = s.lastWork.awaited
	}
}

// noteSleep tells a pause from a sleep that is the job's time limit, as in "server & sleep 8h".
func (s *shell) noteSleep(at place, length string) {
	isPause := at.inLoop || briefPause.MatchString(length) || (s.pauses > 0 && shortPause.MatchString(length))
	started := s.lastWork
	if started != nil && !started.inBackground {
		started = nil
	}
	if at.inLoop || started != nil {
		s.pauses++
	}
	limit := &work{at: at}
	if d, ok := sleepTime(length); ok && started != nil && d <= maxPeekDelay {
		started.slept += d
		limit.awaited = started
		isPause = isPause || started.isDetached
	}
	if !isPause {
		s.lastWork = limit
	}
}

// sleepTime reads the argument of sleep.
func sleepTime(length string) (time.Duration, bool) {
	if !strings.ContainsAny(length, "smh") {
		length += "s"
	}
	d, err := time.ParseDuration(length)
	return d, err == nil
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
	if c.lastWork == nil || !c.lastWork.inBackground {
		return
	}
	c.report.LacksWait, c.report.Pauses = true, c.lastWork.slept
	if c.lastWork.followsPause {
		c.report.Pauses = maxStagger
	}
	c.warn("wait", `%s starts a command with "&", and nothing waits for it. The job ends with the script, and then stops that command; add "wait" at the script's end`, c.lastWork.at)
}
