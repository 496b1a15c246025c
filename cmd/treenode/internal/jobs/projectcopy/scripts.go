package projectcopy

import (
	"fmt"
	"path/filepath"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

// scriptNotes warns of the first path with which a script would use the project in place of its copy.
func (s *Snapshot) scriptNotes(paths []jobscript.Path) []string {
	for _, p := range paths {
		resolved, _ := filepath.EvalSymlinks(p.Path) // a missing file is not in the copy either
		if name := s.Copy.relative(resolved); name == "." || s.entries[name] != nil {
			return []string{fmt.Sprintf("warning: %s in %s leads to the project, not to the copy, so the job would see your later changes. "+
				"The job starts in the copy; use a relative path", p.Path, p.Place)}
		}
	}
	return nil
}
