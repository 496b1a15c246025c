package jobscript

import (
	"bytes"

	"mvdan.cc/sh/v3/syntax"
)

// This file parses a shell script, and searches its syntax tree.

func parse(text []byte, language syntax.LangVariant) (*syntax.File, error) {
	return syntax.NewParser(syntax.Variant(language), syntax.KeepComments(true)).Parse(bytes.NewReader(text), "")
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
