package search

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// AfterHelp describes --after in a command's help.
const AfterHelp = "With --after FILE, the result is computed as if the operations in that file had been applied (see \"treenode " +
	"txn\"). Nothing is changed."

// AddAfterFlag adds --after, which names a change to assume during the search.
func AddAfterFlag(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVar(path, "after", "", "compute the result as if this \"treenode txn\" file had been applied")
	files := cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault) // "treenode watch" has another --after
	if err := cmd.RegisterFlagCompletionFunc("after", files); err != nil {
		panic(err) // programming error
	}
}

// ReadChange reads the transaction that --after names. It returns nil if the flag is not set.
func ReadChange(cmd *cobra.Command, path string) (*wire.Txn, error) {
	if !cmd.Flags().Changed("after") {
		return nil, nil
	}
	var txn wire.Txn
	if err := cmdutil.ReadFile(cmd, path, &txn); err != nil {
		return nil, err
	}
	if len(txn.Ops) == 0 {
		return nil, cmdutil.Usagef("%s: ops: at least one operation is required", path)
	}
	return &txn, nil
}

// PrintWhatIfNote prints a reminder that the result is hypothetical, unless change is nil.
func PrintWhatIfNote(out io.Writer, change *wire.Txn, path string) error {
	if change == nil {
		return nil
	}
	if path == "-" {
		path = "the change"
	}
	_, err := fmt.Fprintf(out, "\nThis is the result after %s. Nothing was changed.\n", treeview.Printable(path))
	return err
}
