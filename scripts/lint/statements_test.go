package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// syntaxRule returns what is wrong with a node and how to fix it, or "".
type syntaxRule func(ast.Node) string

// syntaxFindings applies a rule to every node of a Go file.
func syntaxFindings(path string, src []byte, rule syntaxRule) []string {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, path, src, parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	var findings []string
	for n := range ast.Preorder(f) {
		if problem := rule(n); problem != "" {
			findings = append(findings, fmt.Sprintf("%s: %s", fset.Position(n.Pos()), problem))
		}
	}
	return findings
}

// checkGoFiles applies a rule to the selected Go files of the repository, whatever their build constraints.
func checkGoFiles(t *testing.T, selected func(path string) bool, rule syntaxRule) {
	t.Helper()
	dir := root(t)
	checked := 0
	for _, path := range files(t) {
		if !strings.HasSuffix(path, ".go") || !selected(path) {
			continue
		}
		src, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(path)))
		if err != nil {
			t.Fatal(err)
		}
		checked++
		reportFindings(t, syntaxFindings(path, src, rule))
	}
	if checked == 0 {
		t.Fatal("no file seen: nothing was checked")
	}
}

// packedStatement is the rule that a statement takes one step.
func packedStatement(n ast.Node) string {
	switch n := n.(type) {
	case *ast.IfStmt:
		header, ok := n.Init.(*ast.AssignStmt)
		if !ok {
			break
		}
		if i := slices.IndexFunc(header.Lhs, isFieldOrElement); i >= 0 {
			return types.ExprString(header.Lhs[i]) + " is assigned in the header of an if; assign it in a statement before the if"
		}
	case *ast.AssignStmt:
		if n.Tok == token.ASSIGN && len(n.Rhs) > 2 {
			return fmt.Sprintf("%d assignments in one statement; write one to a line, or use a composite literal", len(n.Rhs))
		}
	case *ast.BinaryExpr:
		if n.Op == token.LOR && (isBareAnd(n.X) || isBareAnd(n.Y)) {
			return "&& and || are mixed without parentheses; give the && part a name, or put it in parentheses"
		}
	}
	return ""
}

// isFieldOrElement reports whether the target of an assignment is anything but a variable.
func isFieldOrElement(target ast.Expr) bool {
	_, isVariable := target.(*ast.Ident)
	return !isVariable
}

func isBareAnd(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

func TestOneStepToAStatement(t *testing.T) {
	isNotTest := func(path string) bool { return !strings.HasSuffix(path, "_test.go") }
	checkGoFiles(t, isNotTest, packedStatement)
}

// formatVerb matches a verb of package fmt, with its flags, width and argument index.
var formatVerb = regexp.MustCompile(`%[-+# 0-9.*\[\]]*[A-Za-z%]`)

// wordlessFailure is the rule that the format of a test's failure has words besides its verbs.
func wordlessFailure(n ast.Node) string {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return ""
	}
	name := types.ExprString(call.Fun)
	failsTest := strings.HasSuffix(name, ".Errorf") || strings.HasSuffix(name, ".Fatalf")
	if !failsTest || name == "fmt.Errorf" {
		return ""
	}
	format, ok := constantString(call.Args[0], nil)
	if !ok || strings.ContainsFunc(formatVerb.ReplaceAllString(format, ""), unicode.IsLetter) {
		return ""
	}
	return fmt.Sprintf("the failure %q prints only values; say what the test got and what it wanted", format)
}

func TestFailuresHaveWords(t *testing.T) {
	isTest := func(path string) bool { return strings.HasSuffix(path, "_test.go") }
	checkGoFiles(t, isTest, wordlessFailure)
}

// joinedCheck is the rule that a check in a test has at most three conditions.
func joinedCheck(n ast.Node) string {
	check, ok := n.(*ast.IfStmt)
	if !ok || countConditions(check.Cond) <= 3 || !slices.ContainsFunc(check.Body.List, isFailure) {
		return ""
	}
	return "the check joins four or more conditions; split it, or compare whole values with cmp.Diff"
}

func countConditions(e ast.Expr) int {
	binary, ok := ast.Unparen(e).(*ast.BinaryExpr)
	if ok && (binary.Op == token.LAND || binary.Op == token.LOR) {
		return countConditions(binary.X) + countConditions(binary.Y)
	}
	return 1
}

var failureCall = regexp.MustCompile(`^[\w.]+\.(Error|Fatal)f?\(`)

func isFailure(s ast.Stmt) bool {
	call, ok := s.(*ast.ExprStmt)
	return ok && failureCall.MatchString(types.ExprString(call.X))
}

func TestChecksOfTheStoreAreShort(t *testing.T) {
	storeTest := regexp.MustCompile(`^(fsm|cluster|client|transport)/.*_test\.go$`)
	checkGoFiles(t, storeTest.MatchString, joinedCheck)
}

func TestStatementFindings(t *testing.T) {
	for _, tc := range []struct {
		rule       syntaxRule
		body, want string // want is "" if the body is fine
	}{
		{packedStatement, `if s.n, err = f(); err != nil {}`, "a.go:2:1: s.n is assigned in the header"},
		{packedStatement, `if a {} else if _, m[k] = f(); b {}`, "m[k] is assigned in the header"},
		{packedStatement, `if *p += 1; b {}`, "*p is assigned in the header"},
		{packedStatement, `if n, err = f(); err != nil {}`, ""},
		{packedStatement, `if n := s.n; n > 0 {}`, ""},
		{packedStatement, `a, b, c = 1, 2, 3`, "3 assignments"},
		{packedStatement, `a, b = b, a`, ""},
		{packedStatement, `a, b, c = f()`, ""},
		{packedStatement, `a, b, c := 1, 2, 3`, ""},
		{packedStatement, `_ = a || b && c`, "are mixed"},
		{packedStatement, `_ = a && b || c`, "are mixed"},
		{packedStatement, `_ = a || (b && c)`, ""},
		{packedStatement, `_ = (a || b) && c`, ""},
		{joinedCheck, `if a || b || (c && d) { t.Fatal(err) }`, "four or more"},
		{joinedCheck, `if a || b || c { t.Fatal(err) }`, ""},
		{joinedCheck, `if a || b || c || d { return }`, ""},
		{wordlessFailure, `t.Errorf("%v", got)`, "prints only values"},
		{wordlessFailure, `h.t.Fatalf("%q: %+v, %5.1f%%\n" + "%[1]s", a, b, c)`, "prints only values"},
		{wordlessFailure, `t.Errorf("got %v, want %v", got, want)`, ""},
		{wordlessFailure, `t.Errorf(format, args...)`, ""},
		{wordlessFailure, `t.Fatal(err)`, ""},
		{wordlessFailure, `_ = fmt.Errorf("%s: %w", name, err)`, ""},
	} {
		t.Run(tc.body, func(t *testing.T) {
			var want []string
			if tc.want != "" {
				want = []string{tc.want}
			}
			src := "package p; func _() {\n" + tc.body + "\n}"
			wantFindings(t, syntaxFindings("a.go", []byte(src), tc.rule), want)
		})
	}
}
