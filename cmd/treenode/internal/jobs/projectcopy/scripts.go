package projectcopy

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

// isFrozen reports whether the copy has its own version of an absolute path, and no link to it.
func (s *Snapshot) isFrozen(path string) bool {
	name := s.Copy.relative(path)
	isData := slices.ContainsFunc(s.dataDirs, func(dir string) bool { return isWithin(name, dir) })
	return name == "." || (s.entries[name] != nil && !isData)
}

// scriptNotes warns of the first path with which a script would use the project in place of its copy.
func (s *Snapshot) scriptNotes(paths []jobscript.Path) []string {
	for _, p := range paths {
		resolved, _ := filepath.EvalSymlinks(p.Path) // a missing file is not in the copy either
		if s.isFrozen(resolved) {
			return []string{fmt.Sprintf("warning: %s in %s leads to the project, not to the copy, so the job would see your later changes. "+
				"The job starts in the copy; use a relative path", p.Path, p.Place)}
		}
	}
	return nil
}
