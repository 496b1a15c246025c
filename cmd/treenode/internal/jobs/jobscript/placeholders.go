package jobscript

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// This file finds out what a shell does with the placeholders of a sweep, such as {lr}.

// A Placeholder stands for a value of a sweep in a job's arguments.
type Placeholder struct {
	// Name is the text between the braces, and Variable is the variable with the same value.
	Name, Variable string
	// IsUsed is set if an argument has the placeholder.
	IsUsed bool
}

// templatePrograms have their own use for a name in braces.
const templatePrograms = "awk gawk fd find jq parallel perl python python3 sed xargs"

// quoting is the kind of text that surrounds a part of a word.
type quoting int

const (
	unquoted quoting = iota
	doubleQuoted
	singleQuoted
	hereDocument
)

// occurrence is a place in a script that has a text.
type occurrence struct {
	line    uint
	quoting quoting
	// program is the name of the command that the text is in, and isProgram is set if the text is that whole name.
	program   string
	isProgram bool
	// isWord is set if the text is a whole word without quotes.
	isWord bool
}

// occurrences returns where a script has a text, apart from comments and the names of variables.
func occurrences(file *syntax.File, text string) (found []occurrence) {
	var path []syntax.Node
	syntax.Walk(file, func(node syntax.Node) bool {
		value := ""
		switch node := node.(type) {
		case nil:
			path = path[:len(path)-1]
			return true
		case *syntax.Lit:
			value = node.Value
		case *syntax.SglQuoted:
			value = node.Value
		}
		path = append(path, node)
		if before, _, ok := strings.Cut(value, text); ok && !strings.HasSuffix(before, "$") {
			o := occurrenceAt(path)
			o.line, o.isProgram = node.Pos().Line()+uint(strings.Count(before, "\n")), o.isProgram && value == text
			if w, ok := path[len(path)-2].(*syntax.Word); ok {
				o.isWord = w.Lit() == text
			}
			found = append(found, o)
		}
		return true
	})
	return found
}

// occurrenceAt describes the last node of a path from the root of a script.
func occurrenceAt(path []syntax.Node) (o occurrence) {
	for i, node := range path {
		switch node := node.(type) {
		case *syntax.Stmt: // a command substitution begins outside any quotes
			o = occurrence{}
		case *syntax.CallExpr:
			if len(node.Args) > 0 {
				o.program = filepath.Base(node.Args[0].Lit())
				o.isProgram = path[i+1] == node.Args[0] && node.Args[0].Lit() != ""
			}
		case *syntax.Redirect:
			if path[i+1] == node.Hdoc {
				o.quoting = hereDocument
			}
		case *syntax.DblQuoted:
			o.quoting = doubleQuoted
		case *syntax.SglQuoted:
			o.quoting = singleQuoted
		}
	}
	return o
}

// notePassed notes the values of the sweep that a script takes from their variables.
func (c *checker) notePassed(text []byte) {
	for _, p := range c.job.Placeholders {
		if bytes.Contains(bytes.ToUpper(text), []byte(p.Variable)) {
			c.passed = addNew(c.passed, p.Variable)
		}
	}
}

// isPassed reports whether an argument or a script has taken the value of p.
func (c *checker) isPassed(p Placeholder) bool {
	return p.IsUsed || slices.Contains(c.passed, p.Variable)
}

// placeholders refuses a script if it has a placeholder, which is replaced only in arguments. If the value reaches the
// job in another way, and the braces may be meant for a program, that is only a warning.
func (c *checker) placeholders(at place, text []byte) {
	if len(c.job.Placeholders) == 0 {
		return
	}
	file, _ := parseLeniently(text, syntax.LangBash)
	for _, p := range c.job.Placeholders {
		for _, o := range occurrences(file, "{"+p.Name+"}") {
			at.line = o.line
			const format = `%s has {%s}, which is not replaced in a script. Write "$%s" instead`
			if c.isPassed(p) && (at.isNested || o.quoting >= singleQuoted || isListed(templatePrograms+" echo printf", o.program)) {
				c.warn(p.Variable, format, at, p.Name, p.Variable)
			} else {
				c.refuse(p.Variable, format, at, p.Name, p.Variable)
			}
		}
	}
}

// FirstMisread returns the first of the values that a shell would not take as plain text, if it replaced a placeholder in
// its code. A value that is the whole command, or a list of options or settings, is meant as code.
func FirstMisread(code, placeholder string, values []string) (value string, found bool) {
	const marker = "treenode_placeholder"
	marked := strings.NewReplacer("$"+placeholder, "$"+placeholder, placeholder, marker).Replace(code)
	if !strings.Contains(marked, marker) {
		return "", false
	}
	places := []occurrence{{}}
	if file, err := parse([]byte(marked), syntax.LangBash); err == nil {
		places = occurrences(file, marker)
	}
	for _, value := range values {
		if slices.ContainsFunc(places, func(o occurrence) bool { return o.misreads(value) }) {
			return value, true
		}
	}
	return "", false
}

func (o occurrence) misreads(value string) bool {
	switch {
	case o.isProgram || o.program == "eval":
		return false
	case o.quoting == singleQuoted:
		return strings.Contains(value, "'")
	case o.quoting == doubleQuoted:
		return strings.ContainsAny(value, "$`\"\\")
	case o.quoting == hereDocument:
		return strings.ContainsAny(value, "$`\\")
	case strings.ContainsAny(value, "$`\"'\\;&|<>()*") || strings.HasPrefix(value, "#"):
		return true
	case strings.ContainsAny(value, " \t"):
		isSettings := o.isWord && !slices.ContainsFunc(strings.Fields(value), func(word string) bool { return !strings.Contains(word, "=") })
		return !strings.HasPrefix(value, "-") && !isSettings
	case strings.ContainsAny(value, "?["): // a pattern that matches no file stays as it is
		names, _ := filepath.Glob(value)
		return len(names) > 0
	}
	_, inBraces, _ := strings.Cut(value, "{")
	return strings.Contains(inBraces, ",") || strings.Contains(inBraces, "..")
}
