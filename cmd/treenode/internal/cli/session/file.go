package session

import "github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"

// ReadFile is like cmdutil.ReadFile, but keeps the document so that server errors can name a
// position in it.
func (s *Session) ReadFile(path string, into any) error {
	v, err := cmdutil.ReadDocument(s.Cmd, path, cmdutil.MaxFileBytes)
	if err != nil {
		return err
	}
	if err := v.Into(into); err != nil {
		return cmdutil.Usagef("%w", err)
	}
	s.file = v
	return nil
}
