package jobscript

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file makes a stored script run or read its stored text where it names itself, as in: exec bash "$0". A path that
// the script has computed or kept in a variable still leads to the original file.

const (
	// storedPathVariable has the path of the stored text. It is not exported.
	storedPathVariable = "_treenode_script"
	// fileReaders are the programs that use the content of an argument, as opposed to its name or its directory.
	fileReaders = "awk cat cp flock grep head sed tail"
)

// wholeOwnName matches the parameters that have the whole name of the script.
var wholeOwnName = lazyregexp.New(`^\$(0|BASH_SOURCE|\{(0|BASH_SOURCE(\[0\])?)\})$`)

// ForChangedFile returns how to run a script whose file no longer has the stored text. Only a script that runs or reads
// itself is affected. Its Text is executable, and suits any shell, because the script may run itself with another one.
func (l Launch) ForChangedFile(text []byte) Launch {
	uses := usesOfOwnFile(text)
	if len(uses) == 0 {
		return l
	}
	for _, p := range slices.Backward(uses) {
		text = slices.Concat(text[:p.Pos().Offset()], []byte("${"+storedPathVariable+"}"), text[p.End().Offset():])
	}
	text, _ = withOwnName(text) // CanStore has checked the text
	start := 0
	if bytes.HasPrefix(text, []byte("#!")) {
		start = bytes.IndexByte(text, '\n') + 1
	}
	l.Text = slices.Concat(text[:start], []byte(storedPathVariable+"=$0; BASH_ARGV0="+singleQuote(l.name)+"; "), text[start:])
	l.isSourced = false
	return l
}

// usesOfOwnFile returns the parameters with which a script runs or reads its file, in the order of the text.
func usesOfOwnFile(text []byte) (uses []*syntax.ParamExp) {
	file, err := parse(text, syntax.LangBash)
	if err != nil {
		return nil
	}
	for node := range syntax.Preorder(file) {
		cmd, ok := node.(*syntax.CallExpr)
		if !ok || len(cmd.Args) == 0 {
			continue
		}
		if i := indexOfFile(cmd, text); i >= 0 {
			uses = append(uses, ownNameIn(cmd.Args[i], text))
		}
	}
	slices.SortFunc(uses, func(a, b *syntax.ParamExp) int { return int(a.Pos().Offset()) - int(b.Pos().Offset()) })
	return uses
}

// indexOfFile returns the argument with which a command runs or reads the script's file, or -1.
func indexOfFile(cmd *syntax.CallExpr, text []byte) int {
	const own = unknown + "/own"
	args, last := make([]string, len(cmd.Args)), -1
	for i, w := range cmd.Args {
		if ownNameIn(w, text) != nil {
			args[i], last = own, i
			continue
		}
		for _, part := range flatten(w.Parts) {
			if lit, ok := part.(*syntax.Lit); ok {
				args[i] += lit.Value
			} else if p, ok := part.(*syntax.ParamExp); ok && isListed("BASH SHELL", nameOf(p)) {
				args[i] += "sh"
			} else {
				args[i] += unknown
			}
		}
	}
	if l, ok := Locate(args); ok && args[l.Script] == own {
		return l.Script
	}
	command := unwrap(args).args
	program := filepath.Base(command[0])
	firstOperand := len(args) - len(command) + 1 + slices.IndexFunc(command[1:], func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if !isListed(fileReaders, program) || (program == "flock" && last == firstOperand) { // jobs must lock the same file
		return -1
	}
	return last
}

// ownNameIn returns the parameter of a word that is nothing but the script's name, or nil.
func ownNameIn(w *syntax.Word, text []byte) *syntax.ParamExp {
	parts := flatten(w.Parts)
	if len(parts) != 1 {
		return nil
	}
	p, ok := parts[0].(*syntax.ParamExp)
	if !ok || int(p.End().Offset()) > len(text) || !wholeOwnName.Match(text[p.Pos().Offset():p.End().Offset()]) {
		return nil
	}
	return p
}
