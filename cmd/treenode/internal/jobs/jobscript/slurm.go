package jobscript

import (
	"os"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file finds the uses of Slurm's variables, which are empty in a job, and of srun.

var (
	slurmVariable = lazyregexp.New(`^SLURMD?_[A-Z0-9_]+$`)
	// slurmWord matches a name or a word that suggests a test for Slurm.
	slurmWord = lazyregexp.New(`(?i)slurm|\b(sbatch|srun|squeue|scontrol|sinfo)\b`)
)

// variables is what the statements so far have done with variables.
type variables struct {
	assigned map[string]bool
	// derived has the variables whose values include an unset variable of Slurm.
	derived map[string]gap
	// paths are the assignments of a path with a gap. Each is a fault even if no later statement uses it, unless the
	// script assigns the variable again, or tests for Slurm.
	paths         []assignment
	hasSlurmTests bool
	// sources has the unset variables of Slurm from which each variable was computed.
	sources map[string][]gap
	// values has the latest value of each variable; see expand.
	values map[string]string
	// readsIndex is set once IndexVariable is read without a default or a test.
	readsIndex bool
}

type assignment struct {
	variable string
	gap      gap
}

func newVariables() variables {
	return variables{assigned: map[string]bool{}, derived: map[string]gap{}, sources: map[string][]gap{}, values: map[string]string{"PWD": "."}}
}

// A gap is a place in a word where an unset Slurm variable without a default expands to nothing.
type gap struct {
	name   string
	at     place
	inPath bool
}

// role is what a command does with a word.
type role int

const (
	// asText is for a word that is no path, even if it has a slash.
	asText role = iota
	// asAnything is for a word that is a path if it has a slash.
	asAnything
	asPath
	asRemovedPath
)

func roleOfArguments(program string) role {
	switch program {
	case "echo", "printf", "logger", "sed", "awk", "expr", "mail", "[", "test", ":":
		return asText
	case "cd", "pushd", "mkdir", "rmdir", "cp", "mv", "ln", "rsync", "touch", "tee", "source", ".":
		return asPath
	case "rm":
		return asRemovedPath
	}
	return asAnything
}

func (v *variables) set(name string) {
	v.assigned[name] = true
	delete(v.derived, name)
	delete(v.sources, name)
	v.values[name] = unknown
	v.paths = slices.DeleteFunc(v.paths, func(a assignment) bool { return a.variable == name })
}

// replace records that a variable gets a new value. If the assignment depends on a condition that does not test for Slurm,
// the variable may still have its gap afterwards.
func (v *variables) replace(at place, name string) {
	g, hadGap := v.derived[name]
	v.set(name)
	if hadGap && at.certainty == sometimes {
		g.at = g.at.atMost(sometimes)
		v.derived[name] = g
	}
}

func (v *variables) isUnset(name string) bool {
	_, inherited := os.LookupEnv(name)
	return strings.HasPrefix(name, "SLURM") && slurmVariable.MatchString(name) && !inherited && !v.assigned[name]
}

// settings notes the arguments of env.
func (c *checker) settings(at place, settings []string) {
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		c.set(name)
		if name == gpuVariable && !strings.Contains(value, unknown) {
			c.changesGPUs(at)
		}
	}
}

// assign follows an assignment. An exported variable is used by each program that starts after it.
func (s *shell) assign(at place, a *syntax.Assign, exported bool) {
	var sources []gap
	if a.Name != nil && !exported && !s.exportsAll && !s.exported[a.Name.Value] && os.Getenv(a.Name.Value) == "" {
		at.assigning = &sources // only a later use shows whether they matter
	}
	if a.Array != nil {
		s.children(at, a.Array)
	}
	gaps := s.gaps(at, a.Value)
	if a.Name == nil {
		if a.Value != nil { // as in: export "NAME=VALUE"
			s.settings(at, []string{s.literal(a.Value.Parts)})
		}
		return
	}
	name := a.Name.Value
	s.exported[name] = s.exported[name] || exported
	if (a.Naked && exported) || a.Append || at.certainty == sometimes { // the old value still counts
		s.readGaps(at, s.sources[name])
	}
	if !a.Naked {
		s.assignGPUs(at, a)
		value := s.valueOf(a)
		if a.Append { // the value keeps any gap that it has
			s.assigned[name] = true
		} else {
			s.replace(at, name)
		}
		s.values[name], s.sources[name] = value, sources
	}
	if len(gaps) > 0 {
		gaps[0].at = gaps[0].at.atMost(at.certainty)
		s.derived[name] = gaps[0]
	}
	g := s.derived[name]
	switch {
	case !g.inPath:
	case exported:
		s.use(at, g, asAnything)
	case g.at.certainty == always:
		s.paths = append(s.paths, assignment{name, g})
	}
}

// word follows a word, which may be nil.
func (s *shell) word(at place, w *syntax.Word, r role) {
	for _, g := range s.gaps(at, w) {
		s.use(at, g, r)
	}
}

// use refuses the job if a command would get a path with a gap.
func (s *shell) use(at place, g gap, r role) {
	at = at.atMost(g.at.certainty) // the variable may have got the gap under a condition
	isPath := r >= asPath || (r == asAnything && g.inPath)
	mayRemove := r == asRemovedPath && at.certainty == sometimes
	if isPath && (at.certainty == always || mayRemove) {
		s.refuseGap(g)
	}
}

func (c *checker) refuseGap(g gap) {
	c.refuse(g.name, "%s uses $%s for a path, but that variable of Slurm is not set here, so the job would work in the wrong place.\n"+
		"Instead, %s", g.at, g.name, c.equivalent(g.name))
}

func (c *checker) finishSlurm() {
	if c.hasSlurmTests {
		return
	}
	for _, a := range c.paths {
		c.refuseGap(a.gap)
	}
}

// gaps follows the parts of a word, which may be nil, and returns its gaps.
func (s *shell) gaps(at place, w *syntax.Word) []gap {
	if w == nil {
		return nil
	}
	var (
		found   []gap
		offsets []int
		text    string
	)
	for _, part := range flatten(w.Parts) {
		switch part := part.(type) {
		case *syntax.Lit:
			text += part.Value
		case *syntax.SglQuoted:
			text += part.Value
		case *syntax.ParamExp:
			at.line = part.Pos().Line()
			if g, ok := s.expansion(at, part); ok {
				found, offsets = append(found, g), append(offsets, len(text))
			}
		default:
			s.children(at, part)
		}
	}
	for i, offset := range offsets {
		found[i].inPath = found[i].inPath || isPathAt(text, offset)
	}
	return found
}

// flatten replaces double quotes by their parts.
func flatten(parts []syntax.WordPart) (flat []syntax.WordPart) {
	for _, part := range parts {
		if quoted, ok := part.(*syntax.DblQuoted); ok {
			flat = append(flat, quoted.Parts...)
		} else {
			flat = append(flat, part)
		}
	}
	return flat
}

// isPathAt reports whether the text between the blanks around an offset looks like a path.
func isPathAt(text string, offset int) bool {
	const blanks = " \t\n"
	field := text[strings.LastIndexAny(text[:offset], blanks)+1:]
	if end := strings.IndexAny(field, blanks); end >= 0 {
		field = field[:end]
	}
	return strings.Contains(field, "/") && !strings.Contains(field, "://")
}

// expansion warns of an unset variable of Slurm, and returns the gap that an expansion leaves.
func (s *shell) expansion(at place, p *syntax.ParamExp) (g gap, ok bool) {
	name := nameOf(p)
	g, ok = s.derived[name]
	if s.isUnset(name) {
		g, ok = gap{name: name, at: at}, true
	}
	if p.Index != nil {
		s.children(at, p.Index)
	}
	if p.Slice != nil && p.Slice.Offset != nil {
		s.children(at, p.Slice.Offset)
	}
	if p.Repl != nil {
		s.word(at, p.Repl.With, asText)
	}
	s.readExpansion(at, p)
	if p.Exp == nil || p.Exp.Word == nil {
		return g, ok && !p.Length
	}
	switch p.Exp.Op {
	case syntax.AlternateUnset, syntax.AlternateUnsetOrNull:
		return gap{}, false
	case syntax.DefaultUnset, syntax.DefaultUnsetOrNull, syntax.AssignUnset, syntax.AssignUnsetOrNull:
		inDefault := s.gaps(at, p.Exp.Word) // a gap in the default counts only if the variable is known to be unset
		if p.Exp.Op == syntax.AssignUnset || p.Exp.Op == syntax.AssignUnsetOrNull {
			s.set(name)
		}
		if ok && len(inDefault) > 0 {
			return inDefault[0], true
		}
		return gap{}, false
	default:
		return g, ok
	}
}

// mentions reports whether a word expands a variable whose name has a prefix.
func mentions(w *syntax.Word, prefix string) bool {
	for node := range syntax.Preorder(w) {
		if p, ok := node.(*syntax.ParamExp); ok && strings.HasPrefix(nameOf(p), prefix) {
			return true
		}
	}
	return false
}

// testsForSlurm reports whether a condition may be meant to find out if the script runs under Slurm. A path with a
// variable of Slurm is no such test.
func (s *shell) testsForSlurm(condition syntax.Node) (found bool) {
	syntax.Walk(condition, func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.Word:
			text := s.literal(node.Parts)
			return !strings.Contains(text, "/") || !strings.Contains(text, unknown)
		case *syntax.Lit:
			if node.Value == IndexVariable && s.report.NeedsIndex {
				break
			}
			g, isDerived := s.derived[node.Value]
			found = found || (isDerived && !g.inPath) || slurmWord.MatchString(node.Value)
		case *syntax.SglQuoted:
			found = found || slurmWord.MatchString(node.Value)
		}
		return true
	})
	s.hasSlurmTests = s.hasSlurmTests || found
	return found
}

// equivalent returns the advice for a variable of Slurm.
func (c *checker) equivalent(name string) string {
	is := func(suffixes ...string) bool { return slices.Contains(suffixes, strings.TrimPrefix(name, "SLURM_")) }
	switch {
	case is("JOB_ID", "JOBID"):
		return "use $TREENODE_JOB_ID"
	case is("ARRAY_JOB_ID"):
		return "use $TREENODE_JOB_ID, which differs for each job of a sweep"
	case is("ARRAY_TASK_ID") && c.job.TaskVariable != "":
		return "use $" + c.job.TaskVariable
	case is("ARRAY_TASK_ID"):
		return "submit with --each i=1..N, and use $TREENODE_EACH_I"
	case is("RESTART_COUNT"):
		return "use $((TREENODE_PART - 1)), and submit with --requeue N"
	case is("SUBMIT_DIR"):
		return "use $PWD, because a job starts in the directory of its submission"
	case is("TMPDIR"):
		return "make a directory with \"mktemp -d\""
	case is("NODELIST", "JOB_NODELIST", "SLURMD_NODENAME"):
		return "use $(hostname)"
	case is("NNODES", "JOB_NUM_NODES", "NTASKS", "NPROCS", "NTASKS_PER_NODE"):
		return "use 1, because a job is one task on one machine"
	case is("PROCID", "LOCALID", "NODEID"):
		return "use 0, because a job is one task on one machine"
	case is("JOB_GPUS", "STEP_GPUS"):
		return "use $" + gpuVariable
	}
	const advice = "set it before \"treenode submit\""
	var flag string
	switch {
	case strings.Contains(name, "CPUS"):
		flag = "--cpus"
	case strings.Contains(name, "_MEM_"):
		flag = "--mem"
	case strings.Contains(name, "GPUS"):
		flag = "--gpus"
	case is("JOB_NAME"):
		flag = "--name"
	default:
		return advice + ", because treenode has no equivalent"
	}
	return "write the value that you give to " + flag + ", or " + advice
}

func (c *checker) srun(at place) {
	if at.certainty != guarded {
		c.warn("srun", "%s uses srun, which would start its program through Slurm, outside this job; run the program without srun", at)
	}
}
