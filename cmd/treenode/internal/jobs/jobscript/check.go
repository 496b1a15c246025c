package jobscript

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file follows a command to its scripts, and collects the findings.

const (
	// MaxBytes is the size of the largest script that is stored or checked.
	MaxBytes = 1 << 20
	// maxScripts limits the files and strings of code that one check reads.
	maxScripts = 64
	// maxWarnings limits warnings and refusals, and so keeps the output short if a script has many faults.
	maxWarnings = 10
)

var (
	sbatchLine = lazyregexp.New(`(?m)^[ \t]*#SBATCH\b`)
	// descriptorPath matches what a shell puts in the place of <(COMMAND).
	descriptorPath = lazyregexp.New(`^/(dev|proc/self)/fd/[0-9]+$`)
)

// Job is what to check. Its working directory and environment are those of this process.
type Job struct {
	// Args is the command, or the interpreter of Script. It must not be empty.
	Args []string
	// Script, if not nil, is the script from standard input. ScriptName is the name of its file, or "".
	Script     []byte
	ScriptName string
	// HasInput is set if the command gets its caller's standard input.
	HasInput bool
	// TaskVariable is the variable that takes the place of Slurm's array index, or "" if the job has none.
	TaskVariable string
	// HasIndex is set if the job has a number that can serve as IndexVariable.
	HasIndex bool
}

// Report is the result of Check.
type Report struct {
	// Args is the command to run. It differs from Job.Args if the command is a script with blanks before its #! line,
	// because Linux would not recognize that line.
	Args []string
	// Refusal, if not nil, says why the job must not be submitted.
	Refusal error
	// Warnings are sentences for the user, each of which begins with "warning: ".
	Warnings []string
	// GPUWarnings are those of the Warnings that concern the selection of GPUs.
	GPUWarnings []string
	// NeedsIndex is set if the job must get IndexVariable. The other findings assume that it does.
	NeedsIndex bool
	// LacksWait is set if the script ends without waiting for the last program that it has started.
	LacksWait bool
	// Pauses is how long such a script may sleep between the starts of its work.
	Pauses time.Duration
	// Paths are the absolute paths in the commands of shell scripts, with the variables and ~ expanded.
	Paths   []Path
	Daemons Daemons
}

// Add adds the findings for another job of the same sweep. It keeps the first refusal.
func (r *Report) Add(other Report) {
	r.Refusal = cmp.Or(r.Refusal, other.Refusal)
	for _, text := range other.Warnings {
		if !slices.Contains(r.Warnings, text) {
			r.Warnings = append(r.Warnings, text)
		}
	}
	r.NeedsIndex = r.NeedsIndex || other.NeedsIndex
	r.Paths = append(r.Paths, other.Paths...)
	r.Daemons.hasContainer = r.Daemons.hasContainer || other.Daemons.hasContainer
	r.Daemons.tmux = append(r.Daemons.tmux, other.Daemons.tmux...)
}

// Check reads a job's command and the scripts that it runs. It skips a file that it cannot read.
func Check(job Job) Report {
	c := newChecker(job)
	if report := c.check(); !c.readsIndex || !job.HasIndex {
		return report
	}
	c = newChecker(job)
	c.report.NeedsIndex = true
	c.set(IndexVariable)
	return c.check()
}

func newChecker(job Job) *checker {
	return &checker{job: job, report: Report{Args: job.Args}, warned: map[string]string{}, refused: map[string]bool{}, variables: newVariables()}
}

func (c *checker) check() Report {
	job := c.job
	top := place{name: "the command", hasInput: job.HasInput}
	if job.Script != nil {
		top.name = cmp.Or(job.ScriptName, "the script")
		c.script(top, job.Args, job.Script)
	} else {
		c.command(top, job.Args)
		c.noteDaemon(job.Args)
	}
	c.finishSlurm()
	c.finishBackground()
	return c.report
}

// checker is one run of Check.
type checker struct {
	job    Job
	report Report
	// warned and refused have the findings by their subjects, so that each subject is mentioned once.
	warned  map[string]string
	refused map[string]bool
	// lastWork is nil until a script has run a program.
	lastWork *work
	// pauses counts the sleeps since the last other program in the foreground.
	pauses int
	// scripts counts the files and strings of code read so far; see maxScripts.
	scripts int
	// changedDir is set after a cd. From then on, the file that a relative path leads to is uncertain.
	changedDir bool
	variables
}

// certainty says whether a statement runs when the job does.
type certainty int

const (
	always certainty = iota
	// sometimes is for a statement that depends on a condition, or that is in a file which other scripts use too.
	sometimes
	// guarded is for a statement that depends on a test for Slurm.
	guarded
)

// place is where a statement is, and how it is reached.
type place struct {
	// name is the name of the file. line is 0 for the command line.
	name string
	line uint
	// isNested is set for a statement of a script, as opposed to the job's command.
	isNested  bool
	certainty certainty
	hasInput  bool
	// isCaptured is set if standard output goes elsewhere than to the job's log.
	isCaptured bool
	inLoop     bool
	// choosesDefault is set inside a conditional statement that only assigns and prints.
	choosesDefault bool
	usage          usage
	// assigning, if not nil, collects the unset variables in the value of an assignment.
	assigning *[]gap
}

func (p place) String() string {
	if p.line == 0 {
		return p.name
	}
	return fmt.Sprintf("line %d of %s", p.line, p.name)
}

func (p place) atMost(c certainty) place {
	p.certainty = max(p.certainty, c)
	return p
}

// warn adds a warning, unless the subject already has a warning. It returns the added warning, or "".
func (c *checker) warn(subject, format string, args ...any) string {
	if c.warned[subject] != "" || c.refused[subject] || len(c.report.Warnings) == maxWarnings {
		return ""
	}
	text := "warning: " + fmt.Sprintf(format, args...)
	c.warned[subject] = text
	c.report.Warnings = append(c.report.Warnings, text)
	return text
}

// refuse adds a reason to the refusal. It replaces the subject's warning.
func (c *checker) refuse(subject, format string, args ...any) {
	if c.refused[subject] || len(c.refused) == maxWarnings {
		return
	}
	c.refused[subject] = true
	c.report.Warnings = slices.DeleteFunc(c.report.Warnings, func(text string) bool { return text == c.warned[subject] })
	c.report.Refusal = errors.Join(c.report.Refusal, fmt.Errorf(format, args...))
}

// command checks the job's command, or one in a script.
func (c *checker) command(at place, args []string) {
	inv := unwrap(args)
	c.settings(at, inv.settings)
	program := inv.args[0]
	var o options
	switch {
	case filepath.Base(program) == "srun":
		c.srun(at)
		return
	case IsShell(program):
		o = shellOptions(inv.args[1:])
	case isPython(program):
		o = pythonOptions(inv.args[1:])
	case isBareInterpreter(inv.args):
		o.origin = fromInput
	case launchedScript(inv.args) != "":
		o.setFile(launchedScript(inv.args))
	default:
		if !inv.elsewhere {
			c.executable(at, inv)
		}
		return
	}
	switch {
	case o.origin == fromInput && !at.hasInput:
		c.missingInput(at, program)
	case o.origin == fromFile && descriptorPath.MatchString(o.operand) && !at.isNested && !at.hasInput:
		c.refuse("input", "%s is open only while submit runs, so the job can't read its script there. Save the script in a file, or pipe it into \"treenode submit\" without a command", o.operand)
	case inv.elsewhere:
	case o.origin == fromInput && IsShell(program):
		o.interactive = true
		c.startupFiles(at, program, o)
	case o.origin == fromArgument:
		if !at.isNested {
			at.name = "the code after -c"
		}
		c.code(at, inv.args, o, []byte(o.operand))
	case o.origin == fromFile:
		if text := c.read(o.operand); text != nil {
			c.code(c.inFile(at, o.operand), inv.args, o, text)
		}
	}
}

func (c *checker) missingInput(at place, program string) {
	if at.isNested {
		if at.certainty == always {
			c.warn("input", "%s starts %s without a script. A job has no input, so that runs nothing", at, program)
		}
		return
	}
	c.refuse("input", "%[1]s would read its program from standard input, but a job has no input, so nothing would run.\n"+
		"Name the script, as in \"-- %[1]s FILE\", or give it to submit without a command: treenode submit <FILE, with \"#!/usr/bin/env %[2]s\" as its first line.\n"+
		"For an interactive job, add --attach", program, filepath.Base(program))
}

// executable checks a program that may be a script.
func (c *checker) executable(at place, inv invocation) {
	path := inv.args[0]
	if !strings.Contains(path, "/") {
		return // an installed program is not the user's script
	}
	text := c.read(path)
	if text == nil {
		return
	}
	interpreter := Interpreter(text)
	firstLine, _, _ := bytes.Cut(text, []byte("\n"))
	switch {
	case interpreter == nil && !isExecutable(path):
		return // the file is data, such as the value of a wrapper's option
	case interpreter == nil:
		interpreter = []string{"sh"} // as execvp does
		if at.isNested {
			interpreter = []string{"bash"} // a shell runs such a file itself
		}
	case bytes.HasPrefix(text, []byte("#!")):
		if bytes.HasSuffix(firstLine, []byte("\r")) && len(inv.args) == len(c.job.Args) && !at.isNested {
			return // the check of the machines reports the interpreter that is missing
		}
	case !at.isNested:
		start := max(0, len(c.job.Args)-len(inv.args))
		c.report.Args = slices.Concat(c.job.Args[:start], interpreter, c.job.Args[start:])
	}
	c.script(c.inFile(at, path), interpreter, text)
}

// inFile returns the place of a script that a statement runs.
func (c *checker) inFile(at place, path string) place {
	at.name = path
	if c.changedDir && !filepath.IsAbs(path) {
		return at.atMost(sometimes)
	}
	return at
}

func isExecutable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&0o111 != 0
}

// script checks the text that an interpreter gets as a file.
func (c *checker) script(at place, interpreter []string, text []byte) {
	inv := unwrap(interpreter)
	c.settings(at, inv.settings)
	if slices.Equal(interpreter, []string{"sh"}) && Interpreter(text) == nil {
		c.bashFeatures(at, text)
	}
	c.code(at, inv.args, shellOptions(inv.args[1:]), text)
}

func (c *checker) code(at place, interpreter []string, o options, text []byte) {
	if sbatchLine.Match(text) {
		c.warn("#SBATCH", "the script's #SBATCH lines have no effect; give flags such as --gpus, --for and --each to \"treenode submit\"")
	}
	at.isNested = true
	if !IsShell(interpreter[0]) {
		c.patterns(at, text)
		return
	}
	c.startupFiles(at, interpreter[0], o)
	c.shell(at, interpreter[0], o, text)
}

// read returns the content of a text file, or nil.
func (c *checker) read(path string) []byte {
	if c.scripts >= maxScripts {
		return nil
	}
	if c.changedDir && !filepath.IsAbs(path) {
		path = c.values["PWD"] + "/" + path // no file has such a path if a part of it is unknown
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > MaxBytes {
		return nil
	}
	c.scripts++
	text, err := os.ReadFile(path)
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return nil
	}
	return text
}
