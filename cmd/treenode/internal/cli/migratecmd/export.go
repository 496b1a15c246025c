package migratecmd

import (
	"errors"
	"io"
	"os"
	"runtime/debug"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/wholefile"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/migrate"
	"github.com/treenode/treenode/transport/wire"
)

// exportGarbage is how much memory that is not used any more an export leaves, in percent
// of what it uses: most of that is a table that costs the collector nothing.
const exportGarbage = 33

// NewExport returns the "export" command.
func NewExport() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export [FILE]",
		Short: "Write everything in the cluster to a file of JSON lines",
		Long: "Write everything in the cluster to FILE or standard output, as JSON lines with a checksum at the\n" +
			"end. \"treenode import --file\" reads them. An existing FILE is replaced once the new one is complete.\n\n" +
			"If somebody writes meanwhile, the export begins again, and finally gives up with exit code 4.\n" +
			"Standard output needs room for a temporary file in $TMPDIR, or memory.",
		Example: "  treenode export cluster.jsonl\n  treenode export - | zstd > cluster.jsonl.zst",
		Args:    cobra.MaximumNArgs(1),
		RunE:    exportTo,
	}
	return remote.AddFlags(cmd)
}

func exportTo(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || args[0] == "-" {
		return exportThrough(cmd, func() (io.WriteCloser, error) { return unclosed{cmd.OutOrStdout()}, nil })
	}
	if there, err := os.Stat(args[0]); err == nil && !there.Mode().IsRegular() { // a pipe or a device
		return exportThrough(cmd, func() (io.WriteCloser, error) { return os.OpenFile(args[0], os.O_WRONLY, 0) })
	}
	f, err := wholefile.Begin(args[0])
	if err != nil {
		return err
	}
	err = export(cmd, func() (io.Writer, error) {
		_, err := f.Seek(0, io.SeekStart)
		return f, errors.Join(err, f.Truncate(0))
	})
	if err == nil {
		err = f.Place()
	}
	return errors.Join(err, f.Drop())
}

// exportThrough writes to what can't be begun again: nothing comes out before all is there.
func exportThrough(cmd *cobra.Command, open func() (io.WriteCloser, error)) error {
	var all migrate.Spool
	defer all.Close() //nolint:errcheck // nobody reads it any more
	if err := export(cmd, func() (io.Writer, error) { all.Empty(); return &all, nil }); err != nil {
		return err
	}
	to, err := open()
	if err != nil {
		return err
	}
	_, err = all.WriteTo(to)
	return errors.Join(err, to.Close())
}

// unclosed is a writer that others go on using.
type unclosed struct{ io.Writer }

func (unclosed) Close() error { return nil }

// export writes to what begin returns, which is called again where the cluster changed.
func export(cmd *cobra.Command, begin func() (io.Writer, error)) error {
	s, err := remote.Connect(cmd)
	if err != nil {
		return err
	}
	defer s.Close()
	if os.Getenv("GOGC") == "" {
		defer debug.SetGCPercent(debug.SetGCPercent(exportGarbage))
	}
	var doing atomic.Pointer[string]
	says := func(what string) { doing.Store(&what) }
	says("reading the cluster")
	s.StopProgress = render.ProgressFunc(cmd.ErrOrStderr(), func() string { return *doing.Load() })
	defer s.StopProgress()
	err = migrate.Export(client.WithConsistency(cmd.Context(), wire.Linearizable), s.Client, says, begin)
	var moved *migrate.MovedError
	if errors.As(err, &moved) {
		return &cmdutil.CodeError{cmdutil.ExitNotApplied, err}
	}
	return s.ExplainError(err)
}
