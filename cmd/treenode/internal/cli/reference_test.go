package cli

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const referencePage = "../../../../docs/reference/commands.md"

const referenceIntroduction = `<!-- Generated from the help texts. To update: go test ./cmd/treenode/internal/cli -run TestCommandReference -update -->

# Commands

This page lists every command with all its flags. It is generated from the program, which prints the same text with
'treenode help COMMAND'. The [glossary](glossary.md) explains the terms that commands print.

An empty argument, value or list entry is wrong usage, because it usually comes from an unset shell variable. So is a flag
in place of a value. Only '--reason', 'why --request', 'serve --audit-dir' and the conditions that 'retry' can remove may be empty.
An empty 'TREENODE_…' variable counts as unset, unless it selects something, as 'TREENODE_BELOW' and 'TREENODE_PROJECT' do: then it is wrong usage too.

`

// sharedFlags are the flags that the page describes once, each with the command whose text it shows. A command whose flag
// of that name has another text keeps its own row.
var sharedFlags = []struct{ name, command string }{
	{"dry-run", "cordon"},
	{"encryption-key-file", "inspect"},
	{"if-generation", "inventory put"},
	{"output", "trust"},
}

// flagsAsIn maps a command to a similar one, whose section describes the flags that both have, except for the main flags.
var flagsAsIn = map[string]string{
	"treenode bench":         "connection",
	"treenode claim add":     "find",
	"treenode claim move":    "find",
	"treenode claim replace": "claim new",
	"treenode fit":           "find",
	"treenode health":        "connection",
	"treenode init":          "join",
	"treenode limit remove":  "limit set",
	"treenode recover":       "restore",
	"treenode run":           "claim new",
	"treenode submit":        "run",
	"treenode why":           "find",
}

// textAsIn maps a command to a similar one, whose section has the paragraphs that both share. For other commands,
// that is the parent.
var textAsIn = map[string]string{
	"treenode diff": "apply",
	"treenode why":  "find",
}

// TestCommandReference checks that docs/reference/commands.md matches the help texts. With -update, it writes the page.
func TestCommandReference(t *testing.T) {
	want := commandReference(completeRoot())
	if *update {
		if err := os.WriteFile(referencePage, []byte(want), 0o644); err != nil { //nolint:gosec // a page of the manual
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	if string(page) == want {
		return
	}
	gotLines, wantLines := strings.Split(string(page)+"(end)", "\n"), strings.Split(want+"(end)", "\n")
	i := 0
	for i < min(len(gotLines), len(wantLines))-1 && gotLines[i] == wantLines[i] {
		i++
	}
	t.Errorf("docs/reference/commands.md:%d differs from the program's help.\n got: %s\nwant: %s\n"+
		"To update the page: go test ./cmd/treenode/internal/cli -run TestCommandReference -update", i+1, gotLines[i], wantLines[i])
}

// completeRoot returns the root with the commands that cobra adds only when it executes.
func completeRoot() *cobra.Command {
	root := newRoot()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return root
}

// commandReference returns the reference page for root's commands, in Markdown.
func commandReference(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(referenceIntroduction, "'", "`"))
	b.WriteString(markdownText(exitCodes))

	left := visibleCommands(root)
	for _, part := range sections {
		var commands []*cobra.Command
		for _, name := range part.names {
			i := slices.IndexFunc(left, func(c *cobra.Command) bool { return c.Name() == name })
			commands, left = append(commands, left[i]), slices.Delete(left, i, i+1)
		}
		writeCommandTable(&b, part.title, commands)
	}
	writeCommandTable(&b, "More", left)

	b.WriteString("## Shared flags\n\nThese flags mean the same in each command that links here.\n\n")
	var shared []*pflag.Flag
	for _, s := range sharedFlags {
		shared = append(shared, lookupFlag(root, s.command, s.name))
	}
	writeFlagTable(&b, "Flags", shared)

	for _, cmd := range visibleCommands(root) {
		writeCommand(&b, cmd, "##")
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func visibleCommands(parent *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(parent.Commands()), func(c *cobra.Command) bool { return c.Hidden })
}

func writeCommandTable(b *strings.Builder, title string, commands []*cobra.Command) {
	fmt.Fprintf(b, "| %s | |\n|---|---|\n", title)
	for _, c := range commands {
		fmt.Fprintf(b, "| [`%s`](#%s) | %s |\n", c.Name(), strings.ReplaceAll(c.CommandPath(), " ", "-"), markdownInline(c.Short))
	}
	b.WriteString("\n")
}

// writeCommand writes the section of cmd, and those of its subcommands.
func writeCommand(b *strings.Builder, cmd *cobra.Command, heading string) {
	fmt.Fprintf(b, "%s %s\n\n", heading, cmd.CommandPath())
	if cmd.Name() == "completion" {
		// The long texts are cobra's, and have Markdown headings of their own.
		var shells []string
		for _, shell := range cmd.Commands() {
			shells = append(shells, shell.Name())
		}
		fmt.Fprintf(b, "Print the completion script for a shell: %s. `treenode help completion SHELL` says how to install it.\n\n", strings.Join(shells, ", "))
		return
	}
	subcommands := visibleCommands(cmd)
	if cmd.Runnable() && len(subcommands) == 0 {
		fmt.Fprintf(b, "`%s`\n\n", cmd.UseLine())
	}
	if cmd.Long != "" {
		writeDescription(b, cmd)
	} else {
		b.WriteString(markdownText(cmd.Short + "."))
	}
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(b, "Aliases: `%s`.\n\n", strings.Join(cmd.Aliases, "`, `"))
	}
	if len(subcommands) > 0 {
		writeCommandTable(b, "Commands", subcommands)
		for _, sub := range subcommands {
			writeCommand(b, sub, "###")
		}
		return
	}
	if cmd.HasExample() {
		fmt.Fprintf(b, "```sh examples\n%s\n```\n\n", unindent(cmd.Example))
	}
	writeFlags(b, cmd)
}

// writeDescription writes cmd's long text, with a link in place of the paragraphs that another section has.
func writeDescription(b *strings.Builder, cmd *cobra.Command) {
	other := cmd.Parent()
	if name := textAsIn[cmd.CommandPath()]; name != "" {
		other = lookupCommand(cmd.Root(), name)
	}
	shared := paragraphsOf(other.Long)
	all := paragraphsOf(cmd.Long)
	own := slices.DeleteFunc(slices.Clone(all), func(p string) bool { return other.HasParent() && slices.Contains(shared, p) })
	b.WriteString(markdownText(strings.Join(own, "\n\n")))
	if len(own) < len(all) {
		fmt.Fprintf(b, "The syntax is as for [`%s`](#%s).\n\n", other.Name(), strings.ReplaceAll(other.CommandPath(), " ", "-"))
	}
}

func paragraphsOf(help string) []string { return strings.Split(strings.TrimSpace(help), "\n\n") }

// writeFlags writes a table for each group of cmd's flags.
func writeFlags(b *strings.Builder, cmd *cobra.Command) {
	own, connection := splitFlags(cmd)
	grouped, title := map[string]bool{}, "Flags"
	for _, part := range flagSections[cmd.CommandPath()] {
		var flags []*pflag.Flag
		for _, name := range part.names {
			flags, grouped[name] = append(flags, own.Lookup(name)), true
		}
		writeFlagTable(b, part.title, flags)
		title = "Other flags"
	}
	var flags []*pflag.Flag
	var links []string
	own.VisitAll(func(f *pflag.Flag) {
		// Commands that connect share --output with the connection topic.
		if grouped[f.Name] || (f.Name == "output" && len(connection) > 0) {
			return
		}
		if anchor := describedAt(cmd, f); anchor != "" {
			links = append(links, fmt.Sprintf("[`--%s`](#%s)", f.Name, anchor))
		} else {
			flags = append(flags, f)
		}
	})
	writeFlagTable(b, title, flags)
	if slices.Contains(connection, "--request-id") {
		links = append(links, "`--request-id`")
	}
	if len(connection) > 0 {
		links = append(links, "the [common flags](#treenode-connection)")
	}
	if last := len(links) - 1; last > 0 {
		fmt.Fprintf(b, "Also takes %s and %s.\n\n", strings.Join(links[:last], ", "), links[last])
	} else if last == 0 {
		fmt.Fprintf(b, "Also takes %s.\n\n", links[0])
	}
}

// describedAt returns the anchor of another section that describes cmd's flag f, or "" if there is none.
func describedAt(cmd *cobra.Command, f *pflag.Flag) string {
	sameIn := func(command string) bool {
		other := lookupFlag(cmd.Root(), command, f.Name)
		return other != nil && other.Usage == f.Usage && other.DefValue == cmd.Flag(f.Name).DefValue && other.Shorthand == f.Shorthand
	}
	for _, s := range sharedFlags {
		if s.name == f.Name && sameIn(s.command) && cmd.Name() != "connection" {
			return "shared-flags"
		}
	}
	anchor := ""
	for similar := flagsAsIn[cmd.CommandPath()]; similar != "" && sameIn(similar); similar = flagsAsIn["treenode "+similar] {
		anchor = "treenode-" + strings.ReplaceAll(similar, " ", "-")
	}
	return anchor
}

// lookupCommand returns a command such as "claim new", which must exist.
func lookupCommand(root *cobra.Command, command string) *cobra.Command {
	cmd, _, err := root.Find(strings.Fields(command))
	if err != nil {
		panic(err)
	}
	return cmd
}

// lookupFlag returns a flag of a command, or nil if there is none.
func lookupFlag(root *cobra.Command, command, name string) *pflag.Flag {
	return lookupCommand(root, command).Flag(name)
}

func writeFlagTable(b *strings.Builder, title string, flags []*pflag.Flag) {
	if len(flags) == 0 {
		return
	}
	fmt.Fprintf(b, "| %s | |\n|---|---|\n", title)
	for _, f := range flags {
		// Let pflag format the value's name and the default, as in the help.
		single := pflag.NewFlagSet("", pflag.ContinueOnError)
		single.AddFlag(f)
		name, usage, _ := strings.Cut(strings.TrimSpace(single.FlagUsages()), "   ")
		fmt.Fprintf(b, "| `%s` | %s |\n", name, markdownInline(strings.Join(strings.Fields(usage), " ")))
	}
	b.WriteString("\n")
}

// markdownText converts a help text. Indented lines become code blocks.
func markdownText(help string) string {
	var b strings.Builder
	for _, paragraph := range paragraphsOf(help) {
		inCode := strings.HasPrefix(paragraph, " ")
		for line := range strings.SplitSeq(paragraph, "\n") {
			if indented := strings.HasPrefix(line, " "); indented != inCode {
				inCode = indented
				b.WriteString("\n")
			}
			if inCode {
				b.WriteString("  " + line + "\n")
			} else {
				b.WriteString(markdownInline(line) + "\n")
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}

var (
	flagInText     = regexp.MustCompile(`(^|[ (])(--[a-z][a-z-]*)`)
	markdownEscape = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "|", `\|`, "$", `\$`, "~", `\~`, "](", `]\(`)
)

// markdownInline escapes a line of a help text, and marks its flags as code.
func markdownInline(line string) string {
	return flagInText.ReplaceAllString(markdownEscape.Replace(line), "$1`$2`")
}

func unindent(lines string) string {
	return strings.TrimPrefix(strings.ReplaceAll(lines, "\n  ", "\n"), "  ")
}
