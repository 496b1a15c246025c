package cli

import (
	"encoding/json"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/fsm"
)

func newVersion() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version and the supported format level",
		Example: "  treenode version\n  treenode version -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			format, err := cmdutil.OneOf(cmd, "output", []string{"text", "json"})
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if format == "json" {
				return json.NewEncoder(out).Encode(struct {
					Version    string `json:"version"`
					Revision   string `json:"revision"`
					Go         string `json:"go"`
					Platform   string `json:"platform"`
					EntryLevel int    `json:"entry_level"`
				}{cmdutil.Version, cmdutil.Revision(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, int(fsm.Level)})
			}
			_, err = fmt.Fprintf(out, "%slog entries up to level %d\n", versionLine(), fsm.Level)
			return err
		},
	}
	cmd.Flags().StringP("output", "o", "text", "text, json")
	cmdutil.CompleteFlag(cmd, "output", "text", "json")
	return cmd
}

// versionLine returns the output of --version.
func versionLine() string {
	return fmt.Sprintf("treenode %s (revision %s, %s %s/%s)\n", cmdutil.Version, cmdutil.Revision(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
