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

// copiesCode reports whether the copy has code in or below the directory with a name.
func (s *Snapshot) copiesCode(dir string) bool {
	for name := range s.entries {
		if isWithin(name, dir) && isCode(s.root, name) {
			return true
		}
	}
	return false
}

// CheckScripts returns an error for the first path with which a script would run the project's code in place of the copy's.
func (s *Snapshot) CheckScripts(paths []jobscript.Path) error {
	for _, p := range paths {
		resolved, _ := filepath.EvalSymlinks(p.Path) // a missing file is not in the copy either
		if !p.RunsCode || !s.isFrozen(resolved) {
			continue
		}
		if name := s.Copy.relative(resolved); name == "." || !s.entries[name].IsDir() || s.copiesCode(name) {
			return fmt.Errorf("%s in %s leads to the project, not to the copy, so the job would run your later changes.\n"+
				"The job starts in the copy; use a relative path", p.Path, p.Place)
		}
	}
	return nil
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
