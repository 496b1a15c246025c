package jobscript

import (
	"bytes"
	"path/filepath"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file has the checks of a script's text that do not depend on the order of its statements.

var (
	// gpuSetting matches an assignment as Python, Julia, Perl, R and shells write it. Python's setdefault keeps the job's value.
	gpuSetting = lazyregexp.New(`^[^#]*(\b` + gpuVariable + `["']?[\]}]?\s*=\s*[^=\s]|(putenv\(|update\(\{)\s*["']` + gpuVariable + `)`)
	// hidesGPUs matches an assignment that leaves the job no GPU.
	hidesGPUs = lazyregexp.New(`=\s*["'](-1)?["']`)
	// variableLookup matches how these languages read a variable, and the start of any default.
	variableLookup = lazyregexp.New(`(?:environ\[|environ\.get\(|getenv\(|ENV[\[{]|\$\{?)\s*["']?([A-Z][A-Z0-9_]+)(["']\s*,|["']?[)\]}]\s*(?:or\b|\|\||//)|:?-)?`)
	// membershipTest and presenceTest match Python's tests of whether a variable is set.
	membershipTest = lazyregexp.New(`([A-Z][A-Z0-9_]+)["']\s+(?:not\s+)?in\s`)
	presenceTest   = lazyregexp.New(`if\s+(not\s+)?[\w.]+\(["']\w+["']\)\s*(:|is\b|and\b|else\b)`)
	// printCall matches a line that only prints.
	printCall = lazyregexp.New(`^\s*(echo|print|println|puts|log\w*\.(debug|info|warning))\b[^;>|]*$`)

	// ownDirectory matches the names that some languages have for a script's file or directory.
	ownDirectory = lazyregexp.New(`__file__|__FILE__|__dir__|__DIR__|__dirname|FindBin|sys\.path\[0\]|BASH_SOURCE`)
	// ownPath matches a script's path, which is more often used for a message than for its directory.
	ownPath   = lazyregexp.New(`\$\{?0|argv\[0\]`)
	directory = lazyregexp.New(`dirname|realpath|readlink|abspath|\.parent|%/|\$\{?0:(A:)?h`)
)

// UsesOwnDirectory reports whether a script appears to look for the directory in which it is stored.
func UsesOwnDirectory(script []byte) bool {
	return ownDirectory.Match(script) || (ownPath.Match(script) && directory.Match(script))
}

// patterns checks a script that is not parsed. Its findings are less certain, so they are only warnings.
func (c *checker) patterns(at place, text []byte) {
	at.line = 0
	at = at.atMost(sometimes)
	isTested := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		at.line++
		if strings.Contains(line, gpuVariable) && gpuSetting.MatchString(line) && !hidesGPUs.MatchString(line) {
			c.warnOfGPUs(at, gpuVariable)
		}
		at.usage = needed
		c.noteDirectory(at, line)
		if !mayNameScheduler(line) || strings.Contains(line, "TREENODE_") {
			continue
		}
		code, _, _ := strings.Cut(line, "#")
		for _, match := range membershipTest.Compiled().FindAllStringSubmatch(code, -1) {
			isTested[match[1]] = true
		}
		for _, match := range variableLookup.Compiled().FindAllStringSubmatch(code, -1) {
			name, hasDefault := match[1], match[2] != ""
			mayRaise := strings.HasPrefix(match[0], "environ[")
			isTested[name] = isTested[name] || (!mayRaise && presenceTest.MatchString(code))
			switch {
			case hasDefault, isTested[name]:
				at.usage = optional
			case !mayRaise && printCall.MatchString(code):
				at.usage = printed
			default:
				at.usage = needed
			}
			c.readVariable(at, name)
		}
	}
}

// lineEndings finds a command that ends with a carriage return, which a shell takes as a part of the last word.
func (c *checker) lineEndings(at place, text []byte, file *syntax.File) {
	if !bytes.Contains(text, []byte("\r\n")) {
		return
	}
	isData := linesEndingInData(file)
	at.line = 0
	for line := range bytes.Lines(text) {
		at.line++
		if !bytes.HasSuffix(line, []byte("\r\n")) || isData[at.line] {
			continue
		}
		const format = `%s ends as on Windows, which a shell takes as a part of the command. Run: sed -i 's/\r$//' %s`
		path := at.name
		if !exists(c.resolve(path)) {
			path = "FILE"
		}
		if at.certainty == always {
			c.refuse(at.name, format, at, path)
		} else if at.certainty != never {
			c.warn(at.name, format, at, path)
		}
		return
	}
}

// linesEndingInData returns the lines that end in a comment, in quotes or in a here-document.
func linesEndingInData(file *syntax.File) map[uint]bool {
	lines := map[uint]bool{}
	addUntilEnd := func(node syntax.Node) {
		for line := node.Pos().Line(); line < node.End().Line(); line++ {
			lines[line] = true
		}
	}
	for node := range syntax.Preorder(file) {
		switch node := node.(type) {
		case *syntax.Comment:
			lines[node.Pos().Line()] = true
		case *syntax.SglQuoted, *syntax.DblQuoted:
			addUntilEnd(node)
		case *syntax.Redirect:
			if node.Hdoc != nil {
				addUntilEnd(node.Hdoc)
			}
		}
	}
	return lines
}

// bashBuiltins are commands that sh lacks.
const bashBuiltins = "source [[ declare let pushd shopt mapfile readarray"

// bashFeatures warns if a script without a #! line needs bash. Such a script runs with sh, and dash goes on after a
// command that it does not know, so a command that is certain to run is refused.
func (c *checker) bashFeatures(at place, text []byte) {
	if path, _ := filepath.EvalSymlinks("/bin/sh"); filepath.Base(path) == "bash" {
		return
	}
	if _, err := parse(text, syntax.LangBash); err != nil {
		return
	}
	file, err := parse(text, syntax.LangPOSIX)
	if err == nil && !calls(file, bashBuiltins) {
		return
	}
	if err == nil && at.certainty == always {
		for _, stmt := range file.Stmts {
			name := programOf(stmt.Cmd)
			if name == "exit" {
				break
			}
			if isListed(bashBuiltins, name) && !bytes.Contains(text, []byte(name+"()")) {
				at.line = stmt.Pos().Line()
				c.refuse("bash", "%s uses %s, one of the features of bash, but the script runs with sh, which would go on without it. Make \"#!/bin/bash\" its first line", at, name)
			}
		}
	}
	c.warn("bash", "%s uses features of bash, but runs with sh; make \"#!/bin/bash\" its first line", at.name)
}
