package datacmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cluster/sealedarchive"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/fsm"
)

// ArchiveReport is the output of "treenode inspect" for an archive.
type ArchiveReport struct {
	BackupResult
	State *offline.DirectoryState `json:"state"`
}

// isFile reports whether path is a regular file, following symlinks. A file is treated as an
// archive.
func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// inspectArchive reads all of an archive and checks the state in it.
func inspectArchive(s *session.Session, path string, keys *atrest.Keys) error {
	c, v, err := readArchive(s, path, keys)
	if err != nil {
		return err
	}
	a := ArchiveReport{BackupResult{path, c}, offline.StateOf(v)}
	return s.Show(a, func(out io.Writer) error {
		st := a.State
		return render.Pairs(out, append(a.pairs()[:6],
			[]string{"", fmt.Sprintf("%d providers (%d roots), %d inventories, %d devices", st.Providers, st.Roots, st.Inventories, st.Devices)},
			[]string{"", fmt.Sprintf("%d consumers, %d allocations, %d resource classes, %d traits", st.Consumers, st.Allocations, st.ResourceClasses, st.Traits)},
			[]string{"", "every invariant holds"},
			[]string{"written by", "treenode " + render.OrDash(a.Program)}))
	})
}

// readArchive reads an archive from a file, or from standard input, and gives
// errors their exit codes. keys may be nil if the archive is not encrypted.
func readArchive(s *session.Session, path string, keys *atrest.Keys) (archive.Content, *fsm.View, error) {
	from := s.Cmd.InOrStdin()
	if path != standardStream {
		f, err := os.Open(path)
		if err != nil {
			return archive.Content{}, nil, cmdutil.Usagef("%w", err)
		}
		defer f.Close() //nolint:errcheck // opened for reading only
		from = f
	}
	var bytes atomic.Int64
	stopProgress := render.ProgressFunc(s.Cmd.ErrOrStderr(), func() string { return "reading: " + sizeText(bytes.Load()) })
	defer stopProgress()
	c, v, err := sealedarchive.Read(io.TeeReader(from, &countingWriter{to: io.Discard, bytes: &bytes}), keys)
	switch {
	case errors.As(err, new(*atrest.MissingKeyError)):
		err = cmdutil.Usagef("%s: %w: pass it with --encryption-key-file", path, err)
	case errors.Is(err, archive.ErrCorrupt):
		err = &cmdutil.CodeError{Code: cmdutil.ExitCorrupt, Err: fmt.Errorf("%s: %w", path, err)}
	case errors.Is(err, archive.ErrVersion):
		err = cmdutil.Usagef("%s: %w", path, err)
	case err != nil:
		err = fmt.Errorf("%s: %w", path, err)
	}
	return c, v, err
}
