package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/wholefile"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

// standardStream is the file name that means standard input or output.
const standardStream = "-"

// BackupResult is the output of "treenode backup".
type BackupResult struct {
	File string `json:"file"`
	archive.Content
}

// NewBackup returns the "backup" command.
func NewBackup() *cobra.Command {
	var force bool
	cmd := session.AddFlags(&cobra.Command{
		Use:   "backup FILE",
		Short: "Write an archive of the whole state",
		Long: "Write the whole state to a file, from any node, while clients keep writing. The\n" +
			"archive has every change that was acknowledged before the command started. If\n" +
			"the cluster has no leader, --consistency stale takes what one node has.\n\n" +
			"The file appears only when it is complete, verified and on disk, with mode\n" +
			"0600. An existing file is replaced only with --force. With - the archive goes\n" +
			"to standard output; discard it if the command fails.\n\n" +
			"This archive is not encrypted: pipe it through age or gpg before it leaves the\n" +
			"machine. \"treenode inspect\" verifies an archive, and \"treenode restore\" creates\n" +
			"a new cluster from it. For hourly backups, see \"treenode serve --backup-dir\".",
		Example: "  treenode backup /var/backups/monday.archive\n" +
			"  treenode backup monday.archive --force -o json\n" +
			"  treenode backup - | age -r age1... > monday.archive.age\n" +
			"  treenode backup --consistency stale --endpoint 10.0.0.2:8778 rescue.archive",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := session.Connect(cmd)
			if err != nil {
				return err
			}
			defer s.Close()
			if args[0] == standardStream {
				return backupToStream(cmd.Context(), s)
			}
			return backupToFile(cmd.Context(), s, args[0], force)
		},
	})
	cmd.Flags().BoolVar(&force, "force", false, "replace an existing file")
	return cmd
}

func backupToStream(ctx context.Context, s *session.Session) error {
	out := s.Cmd.OutOrStdout()
	if render.IsTerminal(out) {
		return cmdutil.Usagef("refusing to write an archive to a terminal: name a file, or use a pipe")
	}
	c, err := download(ctx, s, out)
	if err != nil {
		return err
	}
	s.Cmd.SetOut(s.Cmd.ErrOrStderr())
	return showArchive(s, BackupResult{standardStream, c})
}

// backupToFile writes the archive atomically: path appears only once it is complete and synced.
func backupToFile(ctx context.Context, s *session.Session, path string, force bool) (err error) {
	if err := checkOverwrite(path, force); err != nil {
		return err
	}
	f, err := wholefile.Begin(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return cmdutil.Usagef("%w", err)
	case err != nil:
		return fmt.Errorf("writing %s: %w", path, err)
	}
	defer func() { err = errors.Join(err, f.Drop()) }()
	c, err := download(ctx, s, f)
	if err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	if err := checkOverwrite(path, force); err != nil { // the file may have appeared meanwhile
		return err
	}
	if err := f.Place(); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return showArchive(s, BackupResult{path, c})
}

// checkOverwrite returns an error if path exists, unless it is a regular file and force is set.
func checkOverwrite(path string, force bool) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return cmdutil.Usagef("%w", err)
	case info.Mode().IsRegular() && force:
		return nil
	case info.Mode().IsRegular():
		return cmdutil.Usagef("%s exists: choose another name, or use --force to replace it", path)
	}
	return cmdutil.Usagef("%s is not a regular file", path)
}

// download streams an archive to a writer, verifying its checksums on the way.
func download(ctx context.Context, s *session.Session, to io.Writer) (archive.Content, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var bytes atomic.Int64
	stopProgress := render.ProgressFunc(s.Cmd.ErrOrStderr(), func() string { return "receiving: " + sizeText(bytes.Load()) })
	defer stopProgress()
	from, into := io.Pipe()
	received := make(chan error, 1)
	go func() {
		err := s.Backup(ctx, into)
		_ = into.CloseWithError(err) // never fails
		received <- err
	}()
	counter := &countingWriter{to: to, bytes: &bytes}
	c, err := archive.Verify(io.TeeReader(from, counter))
	_ = from.CloseWithError(errors.New("the program that reads the archive has stopped")) // never fails
	downloadErr := <-received
	var clientErr *client.Error
	switch {
	case counter.err != nil:
		return c, fmt.Errorf("writing the archive: %w", counter.err)
	case errors.As(downloadErr, &clientErr) && errors.Is(err, downloadErr):
		return c, s.ExplainError(downloadErr)
	case errors.Is(err, archive.ErrDamaged), errors.Is(err, archive.ErrVersion):
		return c, fmt.Errorf("reading the archive from the node: %w", err)
	}
	return c, err
}

// countingWriter counts the bytes written and remembers the last write error.
type countingWriter struct {
	to    io.Writer
	bytes *atomic.Int64
	err   error
}

// Write implements io.Writer.
func (k *countingWriter) Write(b []byte) (int, error) {
	n, err := k.to.Write(b)
	k.bytes.Add(int64(n))
	if err != nil {
		k.err = err
	}
	return n, err
}

func showArchive(s *session.Session, a BackupResult) error {
	return s.Show(a, func(out io.Writer) error { return render.Pairs(out, a.pairs()) })
}

func (a BackupResult) pairs() [][]string {
	return [][]string{
		{"archive", a.File},
		{"size", fmt.Sprintf("%s (%d bytes), checksums match", sizeText(a.Bytes), a.Bytes)},
		{"cluster", render.OrDash(a.ClusterID)},
		{"taken", fmt.Sprintf("%s by node %s, %s", a.Time.Format("2006-01-02T15:04:05Z07:00"), render.OrDash(a.NodeID), render.OrDash(a.Consistency))},
		{"state", fmt.Sprintf("index %d, term %d, revision %d", a.Index, a.Term, a.Revision)},
		{"", "digest " + a.Digest},
		{"", fmt.Sprintf("%d providers, %d consumers", a.Providers, a.Consumers)},
	}
}

// sizeText formats a byte count with a binary unit.
func sizeText(bytes int64) string {
	const kib = 1 << 10
	units := []string{"KiB", "MiB", "GiB", "TiB"}
	if bytes < kib {
		return fmt.Sprintf("%d bytes", bytes)
	}
	size, unit := float64(bytes)/kib, 0
	for size >= kib && unit < len(units)-1 {
		size, unit = size/kib, unit+1
	}
	return fmt.Sprintf("%.1f %s", size, units[unit])
}
