package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// This file writes roff itself. Cobra's generator brings a Markdown parser, whose initialization would be a tenth of
// the start of every command and job.

// newMan returns the command that writes the manual pages. It honors SOURCE_DATE_EPOCH for
// reproducible builds.
func newMan() *cobra.Command {
	return &cobra.Command{
		Use:     "man DIR",
		Short:   "Write the manual pages into a directory",
		Long:    "Write a manual page for each command into an existing directory: treenode.1, treenode-serve.1 and so on.",
		Example: "  treenode man /usr/local/share/man/man1",
		Args:    cobra.ExactArgs(1),
		Hidden:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(args[0]); err != nil || !info.IsDir() {
				return cmdutil.Usagef("%s is not a directory", args[0])
			}
			date := time.Now()
			if text := os.Getenv("SOURCE_DATE_EPOCH"); text != "" {
				seconds, err := strconv.ParseInt(text, 10, 64)
				if err != nil {
					return fmt.Errorf("SOURCE_DATE_EPOCH: %q is not a number of seconds", text)
				}
				date = time.Unix(seconds, 0).UTC()
			}
			return writeManPages(cmd.Root(), args[0], date)
		},
	}
}

// writeManPages writes the pages of a command and of its subcommands.
func writeManPages(cmd *cobra.Command, dir string, date time.Time) error {
	var related []string
	if cmd.HasParent() {
		related = append(related, manName(cmd.Parent())+"(1)")
	}
	for _, sub := range cmd.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		related = append(related, manName(sub)+"(1)")
		if err := writeManPages(sub, dir, date); err != nil {
			return err
		}
	}
	cmd.InitDefaultHelpFlag()
	page := fmt.Sprintf(".TH %s 1 %q \"treenode %s\" \"treenode manual\"\n", strings.ToUpper(manName(cmd)), date.Format("Jan 2006"), cmdutil.Version)
	// Hyphenation would split the names of commands and variables. .TH turns it on, and .EE restores it from HY.
	page += ".nr HY 0\n.nh\n"
	add := func(title, body string) {
		if body != "" {
			page += ".SH " + title + "\n" + body
		}
	}
	add("NAME", roffLines(manName(cmd)+" - "+cmd.Short))
	add("SYNOPSIS", roffLines(cmd.UseLine()))
	add("DESCRIPTION", roffParagraphs(cmp.Or(cmd.Long, cmd.Short)))
	add("OPTIONS", roffFlags(cmd.NonInheritedFlags()))
	add("OPTIONS INHERITED FROM PARENT COMMANDS", roffFlags(cmd.InheritedFlags()))
	add("EXAMPLE", roffParagraphs(cmd.Example))
	add("SEE ALSO", roffLines(strings.Join(related, ", ")))
	return os.WriteFile(filepath.Join(dir, manName(cmd)+".1"), []byte(page), 0o644) //nolint:gosec // everybody reads manual pages
}

func manName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

func roffFlags(flags *pflag.FlagSet) (roff string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		switch f.DefValue {
		case "", "0", "0s", "false", "[]":
		default:
			if !strings.Contains(usage, "(default") {
				usage += " (default " + f.DefValue + ")"
			}
		}
		roff += ".TP\n.B\n" + roffLines(name) + roffLines(usage)
	})
	return roff
}

// roffParagraphs formats help text. A paragraph with an indented line keeps its layout.
func roffParagraphs(text string) (roff string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		switch {
		case paragraph == "":
		case isPreformatted(paragraph):
			roff += ".PP\n.EX\n" + roffLines(paragraph) + ".EE\n"
		default:
			roff += ".PP\n" + roffLines(paragraph)
		}
	}
	return roff
}

// roffLines escapes text, so that no line is a request and a command can be copied from the page.
func roffLines(text string) (roff string) {
	escaper := strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`)
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, ".") {
			roff += `\&`
		}
		roff += escaper.Replace(strings.TrimSuffix(line, "\n")) + "\n"
	}
	return roff
}
