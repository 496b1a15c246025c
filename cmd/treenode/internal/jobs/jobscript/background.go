package jobscript

import (
	"cmp"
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

// maxPause is the longest sleep that is taken to let work start. A longer one is the job's time limit.
const maxPause = 5 * time.Minute

// maxBriefPause is the longest sleep before "kill $!" that is not taken for the time limit of all work in the background.
const maxBriefPause = 10 * time.Second

// maxStagger is how long a script may pause between the starts of its work.
const maxStagger = time.Hour

// work is a statement that runs a program, or waits for one.
type work struct {
	at           place
	inBackground bool
	// followsPause is set if the script has paused since it started other work in the background.
	followsPause bool
	// slept is how long the script has slept since it started the work.
	slept time.Duration
	// earlier is the work in the background that "kill $!" would leave running. It is this work if a monitor was started after it.
	earlier *work
	// isSpared is set if the script has killed a later program, but not this work.
	isSpared bool
}

// runsAt reports whether the work, which may be nil, has been started in the background on every way to a statement.
func (w *work) runsAt(at place) bool {
	return w != nil && w.inBackground && strings.HasPrefix(at.branch, w.at.branch)
}

// hasTimeLimit reports whether the script has slept so long after it started the work, which may be nil, that a kill is the
// work's intended end. Pauses between the starts of several programs are no limit.
func (w *work) hasTimeLimit() bool { return w != nil && !w.followsPause && w.slept > maxBriefPause }

// replacesInput reports whether a redirection takes standard input away from the user.
func (s *shell) replacesInput(r *syntax.Redirect) bool {
	isInput := strings.HasPrefix(r.Op.String(), "<") && (r.N == nil || r.N.Value == "0")
	return isInput && r.Op != syntax.DplIn && !isListed("/dev/tty /dev/stdin", s.literal(r.Word))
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
	return ok && len(cmd.Args) > 0 && unwrap(s.expand(cmd.Args...)).args[0] == "sleep"
}

// followOption matches an option that makes tail wait for more lines.
var followOption = lazyregexp.New(`^(--follow|-[^-]*[fF])`)

// noteWork follows a command that is no function. last is the word of its last argument.
func (s *shell) noteWork(at place, args []string, last *syntax.Word) {
	name := filepath.Base(args[0])
	isKill := isListed("kill killall pkill", name) && !slices.Contains(args, "-0")
	s.hasKilled = s.hasKilled || isKill
	switch {
	case name == "sleep":
		s.noteSleep(at, args[len(args)-1])
	case name == "kill" && isKill:
		s.noteKill(at, args, mentions(last, "!"))
	case name == "read" && s.job.HasInput && !at.hasOtherInput: // the user decides when the job ends
		s.noteForeground(at)
	case name == "exec" && len(args) == 1: // it only redirects
	case name == "tail" && slices.ContainsFunc(args, followOption.MatchString):
		s.noteForeground(at)
	case name == "timeout" && len(args) > 2 && args[2] == "tail":
		s.noteSleep(at, args[1])
	case !at.writesFile && (isListed(viewers, name) || (name == "sed" && slices.Contains(args, "-n"))): // a look at a log
	case isListed("echo printf "+statusCommands, name):
	case !isListed(builtins, args[0]):
		s.noteForeground(at)
	}
}

// noteKill follows a kill, which may end the work in the background on purpose. killsLast is set if its last argument is $!.
func (s *shell) noteKill(at place, args []string, killsLast bool) {
	w := cmp.Or(s.lastWork, &work{}) // a function begins without work
	killsOthers := slices.ContainsFunc(args[:len(args)-1], func(arg string) bool { return strings.ContainsAny(arg, unknown+"%") })
	switch {
	case killsLast && !killsOthers && w.earlier != nil && w.slept <= maxBriefPause: // as in "train & monitor & kill $!"
		s.lastWork = w.earlier
		s.lastWork.earlier, s.lastWork.isSpared = s.lastWork, true
		s.lastWork.slept = max(s.lastWork.slept, w.slept)
	case killsLast || s.pauses > 0 || w.isSpared: // as in "server & sleep 30; kill $pid"
		s.noteForeground(at)
	default: // it may have killed the earlier work
		w.earlier = nil
	}
}

// noteSleep tells a pause from a sleep that is the job's time limit, as in "server & sleep 8h".
func (s *shell) noteSleep(at place, length string) {
	started := s.lastWork
	if started != nil && !started.inBackground {
		started = nil
	}
	if at.inLoop || started != nil {
		s.pauses++
	}
	if !strings.ContainsAny(length, "smh") {
		length += "s"
	}
	d, err := time.ParseDuration(length)
	isPause := err == nil && d <= maxPause
	if isPause && started != nil {
		started.slept += d
	}
	if !isPause && !at.inLoop {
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
	if c.lastWork == nil || !c.lastWork.inBackground {
		return
	}
	c.report.LacksWait, c.report.Pauses = true, c.lastWork.slept
	if c.lastWork.followsPause {
		c.report.Pauses = maxStagger
	}
	c.warn("wait", `%s starts a command with "&", and nothing waits for it. The job ends with the script, and then stops that command; add "wait" at the script's end`, c.lastWork.at)
}
