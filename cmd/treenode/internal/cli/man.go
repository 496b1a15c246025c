package cli

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/lazyregexp"
)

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
			root := cmd.Root()
			indentForMarkdown(root)
			root.DisableAutoGenTag = true
			header := &doc.GenManHeader{Title: "TREENODE", Section: "1", Source: "treenode " + cmdutil.Version, Manual: "treenode manual"}
			if os.Getenv("SOURCE_DATE_EPOCH") == "" {
				today := time.Now()
				header.Date = &today
			}
			if err := doc.GenManTree(root, header, args[0]); err != nil {
				return fmt.Errorf("manual pages: %w", err)
			}
			return nil
		},
	}
}

// indentedLine matches a preformatted help line, such as YAML.
var indentedLine = lazyregexp.New(`(?m)^  `)

// indentForMarkdown turns preformatted help lines into Markdown code blocks, from which the pages
// are generated.
func indentForMarkdown(cmd *cobra.Command) {
	cmd.Long = indentedLine.ReplaceAllString(cmd.Long, "      ")
	for _, sub := range cmd.Commands() {
		indentForMarkdown(sub)
	}
}
