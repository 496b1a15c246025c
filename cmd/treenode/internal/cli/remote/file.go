package remote

import "github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"

// ReadFile is cmdutil.ReadFile for what goes to the cluster. What that refuses is told with its place.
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
