package jobscript

import (
	"path/filepath"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
)

// GraceWarning returns a warning if a container's command is a shell that is not known to pass SIGTERM on, or else "".
func GraceWarning(command *container.Command) string {
	args := command.Args()
	if len(args) == 0 {
		return ""
	}
	args = unwrap(args).args
	o := options{origin: fromFile, operand: args[0]}
	if IsShell(args[0]) {
		o = shellOptions(args[1:])
	}
	text := []byte(o.operand)
	if o.origin == fromFile {
		text = newChecker(Job{}).read(command.HostPath(o.operand))
	}
	isShell := IsShell(args[0]) || filepath.Ext(args[0]) == ".sh"
	if interpreter := Interpreter(text); interpreter != nil && !isShell {
		isShell = IsShell(unwrap(interpreter).args[0])
	}
	if !isShell || o.operand == "" || passesSignals(text) {
		return ""
	}
	return `warning: the container's command is a shell, and Docker sends SIGTERM only to that shell, so your program would get no time to save. ` +
		`Let the shell start it with exec, as in "exec python3 train.py"`
}

// passesSignals reports whether a shell script replaces itself by a program, or waits for one and has a trap.
func passesSignals(script []byte) bool {
	file, _ := parseLeniently(script, syntax.LangBash)
	replacesShell := has(file, func(cmd *syntax.CallExpr) bool {
		return programOf(cmd) == "exec" && len(cmd.Args) > 1 && !IsShell(cmd.Args[1].Lit())
	})
	return replacesShell || (calls(file, "trap") && calls(file, "wait"))
}
