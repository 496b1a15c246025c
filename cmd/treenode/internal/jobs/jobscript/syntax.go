package jobscript

import (
	"bytes"
	"errors"
	"slices"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file parses a shell script, and searches its syntax tree.

func parse(text []byte, language syntax.LangVariant) (*syntax.File, error) {
	return syntax.NewParser(syntax.Variant(language), syntax.KeepComments(true)).Parse(bytes.NewReader(text), "")
}

// repairs rewrite a line that a shell may read, but the parser can't. The last one takes the whole line for an unknown program.
var repairs = []struct {
	pattern     *lazyregexp.Regexp
	replacement string
}{
	{lazyregexp.New(`\x{FFFD}`), "_"},                                 // a byte that is not UTF-8
	{lazyregexp.New(`\[[^\s\[\]$]*[^\w\s\[\]$][^\s\[\]$]*\]`), "[_]"}, // the key of a table, as in [llama-3.1], is no arithmetic
	{lazyregexp.New(`\(\(`), "( ("},                                   // nor is a subshell that begins with another
	{lazyregexp.New(`.+`), "_"},
}

// parseLeniently repairs the lines that the parser can't read. It returns no statements if that fails, or if it would have to
// parse over MaxStoredBytes again.
func parseLeniently(text []byte, language syntax.LangVariant) (_ *syntax.File, isExact bool) {
	for round := range 2 + MaxStoredBytes/max(len(text), 1) {
		file, err := parse(text, language)
		if err == nil {
			return file, round == 0
		}
		syntaxErr, _ := errors.AsType[syntax.ParseError](err)
		languageErr, _ := errors.AsType[syntax.LangError](err)
		lines := bytes.Split(text, []byte("\n"))
		n := min(max(int(syntaxErr.Pos.Line()), int(languageErr.Pos.Line()), 1), len(lines)) - 1
		line := lines[n]
		for i := 0; i < len(repairs) && bytes.Equal(lines[n], line); i++ {
			lines[n] = repairs[i].pattern.ReplaceAll(line, []byte(repairs[i].replacement))
		}
		if bytes.Equal(lines[n], line) {
			break
		}
		text = bytes.Join(lines, []byte("\n"))
	}
	return &syntax.File{}, false
}

// has reports whether a tree has a node of a type that matches.
func has[T syntax.Node](tree syntax.Node, matches func(T) bool) bool {
	for node := range syntax.Preorder(tree) {
		if node, ok := node.(T); ok && matches(node) {
			return true
		}
	}
	return false
}

// programOf returns the first word of a simple command if it is written out, or else "".
func programOf(command syntax.Command) string {
	if cmd, ok := command.(*syntax.CallExpr); ok && len(cmd.Args) > 0 {
		return cmd.Args[0].Lit()
	}
	return ""
}

// calls reports whether a tree has a call of one of the listed commands.
func calls(tree syntax.Node, names string) bool {
	return has(tree, func(cmd *syntax.CallExpr) bool { return isListed(names, programOf(cmd)) })
}

// hasWord reports whether one of the trees has a matching word, or name of a variable.
func hasWord(pattern *lazyregexp.Regexp, trees ...syntax.Node) bool {
	matches := func(word *syntax.Lit) bool { return pattern.MatchString(word.Value) }
	return slices.ContainsFunc(trees, func(tree syntax.Node) bool { return has(tree, matches) })
}
