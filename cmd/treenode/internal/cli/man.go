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

// newMan makes the manual pages that packages install. The pages carry the date
// that SOURCE_DATE_EPOCH says, so that a build can be repeated byte by byte.
func newMan() *cobra.Command {
	return &cobra.Command{
		Use:     "man DIR",
		Short:   "Write the manual pages into a directory",
		Long:    "Write a manual page for each command into a directory that exists: treenode.1, treenode-serve.1 and so on.",
		Example: "  treenode man /usr/local/share/man/man1",
		Args:    cobra.ExactArgs(1),
		Hidden:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(args[0]); err != nil || !info.IsDir() {
				return cmdutil.Usagef("%s is not a directory", args[0])
			}
			root := cmd.Root()
			asManual(root)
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

// indentedLine is a line that --help shows as it stands, such as one of YAML.
var indentedLine = lazyregexp.New(`(?m)^  `)

// asManual indents such lines as Markdown wants them, of which the pages are made.
func asManual(cmd *cobra.Command) {
	cmd.Long = indentedLine.ReplaceAllString(cmd.Long, "      ")
	for _, below := range cmd.Commands() {
		asManual(below)
	}
}
