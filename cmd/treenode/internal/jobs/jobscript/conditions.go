package jobscript

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file finds the values that are certain before a script runs, and decides the conditions that compare only such
// values. A statement that this job cannot reach is then no reason to refuse it.

// jobValue stands for a value that the job gets at its start, and that is not empty: its GPUs and, in a condition, its ID or its claim's UUID.
const jobValue = "\x01"

// lateVariable matches the parameters that get their values from the running shell, or at the job's start.
var lateVariable = lazyregexp.New(`^(\W|0|_|(BASH|ZSH_|TREENODE_|SSH_|XDG_|OPT).*|(OLD)?PWD|E?UID|PPID|S?RANDOM|SECONDS|LINENO|HOST(NAME|TYPE)?|(OS|MACH)TYPE|REPLY|SHLVL|IFS|PS\d|PIPESTATUS|FUNCNAME|EPOCH.*|DISPLAY)$`)

// gpuWord matches the variables from which a script may find out if it has been given GPUs.
var gpuWord = lazyregexp.New(`^((CUDA|ROCR|NVIDIA|HIP)_VISIBLE_DEVICES|TREENODE_(JOB_ID|CONSUMER))$`)

// hostWord matches the commands and variables that usually have the name of the machine.
var hostWord = lazyregexp.New(`(?i)^(host(_?name)?|machine)$`)

// A fact is the latest value of a variable. It holds within the branch that has assigned it.
type fact struct{ value, branch string }

// A verdict is the result of a condition, as far as it is known before the script runs.
// Of two verdicts, min is their "and", and max is their "or". The negative of a verdict is its "not".
type verdict int

const (
	fails verdict = iota - 1
	undecided
	holds
)

func verdictOf(result bool) verdict {
	if result {
		return holds
	}
	return fails
}

// enter returns the place of the statements that run only if a condition holds. tested are the nodes of that condition.
func (s *shell) enter(at place, v verdict, tested ...syntax.Node) place {
	isGuard := slices.ContainsFunc(tested, s.testsForScheduler) || slices.ContainsFunc(tested, s.testsForTerminal)
	switch {
	case v == holds:
		return at
	case v == fails:
		return at.atMost(never)
	case isGuard:
		at = at.atMost(guarded)
	}
	at.isDoubtful = at.isDoubtful || isGuard || hasWord(gpuWord, tested...) || hasWord(hostWord, tested...)
	return s.newBranch(at.atMost(sometimes))
}

// newBranch returns a place whose assignments are no facts for the statements outside it.
func (c *checker) newBranch(at place) place {
	c.branches++
	at.branch += strconv.Itoa(c.branches) + "/"
	return at
}

// certain returns the value of a word, in which unknown replaces each part that may differ from one run to the next.
func (s *shell) certain(at place, w *syntax.Word) string {
	text := s.substitute(w, func(p *syntax.ParamExp) string { return s.certainExpansion(at, p) })
	if len(text) > maxValueBytes {
		return unknown
	}
	return text
}

func (s *shell) certainExpansion(at place, p *syntax.ParamExp) string {
	value, isSet := s.certainVariable(at, nameOf(p))
	if p.Excl || p.Length || (p.Index != nil && value != counted) || p.Slice != nil || p.Repl != nil {
		return unknown
	}
	if p.Exp == nil {
		return value
	}
	if strings.Contains(value, unknown) && value != counted {
		return unknown
	}
	operator, needsValue := strings.CutPrefix(p.Exp.Op.String(), ":")
	counts := value != "" || (isSet && !needsValue)
	switch {
	case operator != "-" && operator != "=" && operator != "+":
		return unknown
	case counts == (operator == "+"):
		return s.certain(at, p.Exp.Word)
	}
	return value
}

func (s *shell) certainVariable(at place, name string) (value string, isSet bool) {
	if n, err := strconv.Atoi(name); err == nil && n > 0 {
		switch {
		case n <= len(s.args) && s.args[n-1] == counted:
			return counted, true
		case at.inFunction || strings.Contains(strings.Join(s.args[:min(n, len(s.args))], ""), unknown):
			return unknown, true
		case n > len(s.args):
			return "", false
		}
		return s.args[n-1], true
	}
	if name == "#" && !at.inFunction && !strings.Contains(strings.Join(s.args, ""), unknown) {
		return strconv.Itoa(len(s.args)), true
	}
	if f, ok := s.facts[name]; ok {
		if !strings.HasPrefix(at.branch, f.branch) {
			return unknown, true
		}
		return f.value, true
	}
	switch value, isSet = s.env[name]; {
	case slices.Contains(selectors, name) && s.job.LacksGPUs:
		return "", true
	case slices.Contains(selectors, name), at.inCondition && (name == process.ConsumerVariable || name == process.IDVariable):
		return jobValue, true
	case s.isUnset(name):
		return "", false
	case name == "" || isGPUVariable(name) || lateVariable.MatchString(name) || (!isSet && s.hasUnknownCode):
		return unknown, true
	}
	return value, isSet
}

// decide returns the result of a list of statements. It decides nothing in a loop, whose later rounds have other values.
func (s *shell) decide(at place, condition ...*syntax.Stmt) (v verdict) {
	if at.inLoop || len(condition) != 1 {
		return undecided
	}
	at.inCondition = true
	switch cmd := condition[0].Cmd.(type) {
	case *syntax.BinaryCmd:
		switch cmd.Op {
		case syntax.AndStmt:
			v = min(s.decide(at, cmd.X), s.decide(at, cmd.Y))
		case syntax.OrStmt:
			v = max(s.decide(at, cmd.X), s.decide(at, cmd.Y))
		default:
		}
	case *syntax.TestClause:
		v = s.decideExpression(at, cmd.X)
	case *syntax.ArithmCmd:
		v = s.decideArithmetic(at, cmd.X)
	case *syntax.CallExpr:
		v = s.decideCall(at, cmd.Args)
	}
	if condition[0].Negated {
		return -v
	}
	return v
}

// operand is certain for a part of an expression.
func (s *shell) operand(at place, node syntax.Node) string {
	if w, ok := node.(*syntax.Word); ok {
		return s.certain(at, w)
	}
	return unknown
}

// decideExpression decides the inside of "[[ ]]".
func (s *shell) decideExpression(at place, expression syntax.TestExpr) verdict {
	switch e := expression.(type) {
	case *syntax.Word:
		return decideTest(s.operand(at, e))
	case *syntax.ParenTest:
		return s.decideExpression(at, e.X)
	case *syntax.UnaryTest:
		if e.Op == syntax.TsNot {
			return -s.decideExpression(at, e.X)
		}
		return decideTest(e.Op.String(), s.operand(at, e.X))
	case *syntax.BinaryTest:
		switch e.Op {
		case syntax.AndTest:
			return min(s.decideExpression(at, e.X), s.decideExpression(at, e.Y))
		case syntax.OrTest:
			return max(s.decideExpression(at, e.X), s.decideExpression(at, e.Y))
		default:
			return decideTest(s.operand(at, e.X), e.Op.String(), s.operand(at, e.Y))
		}
	}
	return undecided
}

// comparisons has the operators of "test" for those of arithmetic.
var comparisons = map[syntax.BinAritOperator]string{
	syntax.Eql: "-eq", syntax.Neq: "-ne", syntax.Lss: "-lt", syntax.Leq: "-le", syntax.Gtr: "-gt", syntax.Geq: "-ge",
}

// decideArithmetic decides the inside of "(( ))", if that is a number or a comparison of two.
func (s *shell) decideArithmetic(at place, expression syntax.ArithmExpr) verdict {
	number := func(operand syntax.ArithmExpr) string {
		text := s.operand(at, operand)
		if syntax.ValidName(text) {
			text, _ = s.certainVariable(at, text)
		}
		return cmp.Or(text, "0")
	}
	if e, ok := expression.(*syntax.UnaryArithm); ok && e.Op == syntax.Not {
		return -s.decideArithmetic(at, e.X)
	}
	if e, ok := expression.(*syntax.BinaryArithm); ok {
		return compareNumbers(number(e.X), comparisons[e.Op], number(e.Y))
	}
	return compareNumbers(number(expression), "-ne", "0")
}

// assignedBy returns the variable that an operator of arithmetic assigns, or "".
func assignedBy(expression syntax.ArithmExpr) string {
	var operand syntax.ArithmExpr
	if e, ok := expression.(*syntax.UnaryArithm); ok && (e.Op == syntax.Inc || e.Op == syntax.Dec) {
		operand = e.X
	} else if e, ok := expression.(*syntax.BinaryArithm); ok && strings.HasSuffix(e.Op.String(), "=") && comparisons[e.Op] == "" {
		operand = e.X
	}
	if w, ok := operand.(*syntax.Word); ok {
		return w.Lit()
	}
	return ""
}

func (s *shell) decideCall(at place, words []*syntax.Word) verdict {
	var texts []string
	for _, w := range words {
		texts = append(texts, s.certain(at, w))
	}
	switch args := splitFields(words, texts); {
	case len(args) == 0:
	case args[0] == "true" || args[0] == "false":
		return verdictOf(args[0] == "true")
	case args[0] == "test":
		return decideTest(args[1:]...)
	case args[0] == "[" && args[len(args)-1] == "]":
		return decideTest(args[1 : len(args)-1]...)
	}
	return undecided
}

// decideTest decides the comparisons of strings and numbers that the command "test" has.
func decideTest(args ...string) verdict {
	switch {
	case strings.Contains(strings.Join(args, ""), unknown):
	case len(args) <= 1:
		return verdictOf(len(args) == 1 && args[0] != "")
	case args[0] == "!":
		return -decideTest(args[1:]...)
	case len(args) == 2 && (args[0] == "-n" || args[0] == "-z"):
		return verdictOf((args[1] == "") == (args[0] == "-z"))
	case len(args) == 3 && (args[1] == "=" || args[1] == "=="):
		return matches(args[0], args[2])
	case len(args) == 3 && args[1] == "!=":
		return -matches(args[0], args[2])
	case len(args) == 3:
		return compareNumbers(args[0], args[1], args[2])
	}
	return undecided
}

func compareNumbers(left, operator, right string) verdict {
	a, errLeft := strconv.Atoi(left)
	b, errRight := strconv.Atoi(right)
	result, ok := map[string]bool{"-eq": a == b, "-ne": a != b, "-lt": a < b, "-le": a <= b, "-gt": a > b, "-ge": a >= b}[operator]
	if errLeft != nil || errRight != nil || !ok {
		return undecided
	}
	return verdictOf(result)
}

// matches decides whether a value matches a pattern without wildcards.
func matches(value, pattern string) verdict {
	both := value + pattern
	comparesJobValue := strings.Contains(both, jobValue) && value != "" && pattern != ""
	if comparesJobValue || strings.ContainsAny(both, unknown+`\*?[`) {
		return undecided
	}
	return verdictOf(value == pattern)
}

// conditional follows the branches of an "if".
func (s *shell) conditional(at place, clause *syntax.IfClause) {
	for ; clause != nil && len(clause.Cond) > 0; clause = clause.Else {
		condition := at
		condition.isChecked = true
		s.statements(condition, clause.Cond)
		v, tested := s.decide(at, clause.Cond...), make([]syntax.Node, len(clause.Cond))
		for i, stmt := range clause.Cond {
			tested[i] = stmt
		}
		then := s.enter(at, v, tested...)
		at = s.enter(at, -v, tested...)
		s.statements(then, clause.Then)
	}
	if clause != nil {
		s.statements(at, clause.Then)
	}
}

// cases follows the branches of a "case".
func (s *shell) cases(at place, clause *syntax.CaseClause) {
	subject := at
	subject.acceptsEmpty = true
	s.word(subject, clause.Word, asText)
	subject.inCondition = true
	value, isOpen := s.certain(subject, clause.Word), holds // isOpen holds while no earlier branch is taken
	for _, item := range clause.Items {
		v, tested := fails, []syntax.Node{clause.Word}
		for _, pattern := range item.Patterns {
			tested = append(tested, pattern)
			v = max(v, verdictOf(pattern.Lit() == "*"), matches(value, s.certain(at, pattern)))
		}
		if at.inLoop || slices.ContainsFunc(clause.Items, func(item *syntax.CaseItem) bool { return item.Op != syntax.Break }) {
			v = undecided
		}
		branch := s.enter(at, min(isOpen, v), tested...)
		isOption := at.inLoop && strings.HasPrefix(s.literal(item.Patterns[0]), "-") // the caller need not give it
		branch.isDoubtful = branch.isDoubtful || isOption
		s.statements(branch, item.Stmts)
		isOpen = min(isOpen, -v)
	}
}
