package jobscript

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/cmd/treenode/internal/host/homedir"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file finds the paths in a script that do not depend on the job's working directory.

// maxValueBytes limits the value that is remembered for a variable.
const maxValueBytes = 4096

// chdirCall matches a change to a literal directory, as in Python's os.chdir(os.path.expanduser("~/project")).
var chdirCall = lazyregexp.New(`^[^#]*chdir\([\w.(]*["']((?:/|~/|\$HOME/)[^"']*)`)

// A Path is an absolute path in a script.
type Path struct {
	// Place names the line and the script.
	Place string
	Path  string
	// RunsCode is set if the script certainly changes to that directory, or runs that file.
	RunsCode bool
}

// expand is like literal, but also uses the latest values that the script has assigned. Those may depend on conditions, so
// the result serves only for warnings.
func (s *shell) expand(words ...*syntax.Word) (texts []string) {
	for _, w := range words {
		if w != nil {
			texts = append(texts, s.substitute(w.Parts, s.values))
		}
	}
	return texts
}

// valueOf returns a variable's value after an assignment. Blanks separate the elements of an array.
func (s *shell) valueOf(a *syntax.Assign) string {
	texts := s.expand(a.Value)
	if a.Array != nil {
		texts = []string{""}
		for _, element := range a.Array.Elems {
			texts = append(texts, s.expand(element.Value)...)
		}
	}
	value := strings.Join(texts, " ")
	if a.Append {
		value = s.values[a.Name.Value] + value
	}
	if len(value) > maxValueBytes {
		return unknown
	}
	return value
}

// notePaths reports the absolute paths in a command, and follows a change of directory. args are the expanded words.
func (s *shell) notePaths(at place, args []string, words []*syntax.Word) {
	if at.certainty == never {
		return
	}
	isCertain := func(i int) bool { return at.certainty <= sometimes && s.certain(at, words[i]) == args[i] }
	code := codeArgument(args)
	if code >= 0 && !isCertain(code) {
		code = -1
	}
	if args[0] == "cd" || args[0] == "pushd" {
		dir := s.getenv("HOME")
		if len(args) > 1 {
			dir = args[len(args)-1]
		}
		if !filepath.IsAbs(dir) {
			dir = s.values["PWD"] + "/" + dir
		}
		s.values["PWD"] = dir
		known, _, _ := strings.Cut(dir, "/"+unknown)
		code = -1
		if known == dir && isCertain(len(args)-1) {
			code = 0
		}
		args = []string{known}
	}
	for i, arg := range args {
		path := arg[strings.IndexByte(arg, '=')+1:]
		if filepath.IsAbs(path) && !strings.Contains(path, unknown) && at.usage != printed {
			s.report.Paths = append(s.report.Paths, Path{at.String(), path, i == code})
		}
	}
}

// codeArgument returns the index of the argument that names the file which a command runs, or -1.
func codeArgument(args []string) int {
	inv := unwrap(args)
	file := inv.args[0]
	switch {
	case len(inv.args) > 1 && (file == "source" || file == "."):
		file = inv.args[1]
	case IsShell(file):
		file = shellOptions(inv.args[1:]).operand
	case launchedScript(inv.args) != "":
		file = launchedScript(inv.args)
	case isPython(file):
		file = pythonOptions(inv.args[1:]).operand
	case len(inv.args) > 1 && isListed("Rscript julia node perl ruby", filepath.Base(file)):
		file = inv.args[1]
	}
	return slices.Index(args, file)
}

// noteChdir is notePaths for a line of a script that is not parsed.
func (c *checker) noteChdir(at place, line string) {
	if !strings.Contains(line, "chdir") {
		return
	}
	if match := chdirCall.FindStringSubmatch(line); match != nil {
		c.report.Paths = append(c.report.Paths, Path{Place: at.String(), Path: homedir.Expand(os.Expand(match[1], c.getenv))})
	}
}
