package projectcopy

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file finds and links the directories for data or results that have tracked files, such as a README. Those files are
// in the archive too, for a machine that lacks the directory.

var (
	// codeName matches the names of code and configuration. Formats such as JSON also hold data, so their path decides.
	codeName = lazyregexp.New(`(?i)\.(py[xi]?|ipynb|(ba|z)?sh|sbatch|slurm|smk|nf|r|jl|m|lua|pl|rb|[jt]s|go|rs|java|scala|sql|f90|[ch](pp|xx)?|cc|cuh?|mk|cmake` +
		`|ya?ml|toml|ini|gin|jsonnet|env)$|(^|/)(make|snake|docker)file$|(^|[/_.-])(conf|config(uration)?s?|cfgs?|settings|h?params)($|[/_.-])`)
	placeholderName = lazyregexp.New(`/\.(gitkeep|keep|gitignore)$`)
)

// findDataDirs adds the directories of a work tree to s.ignoring and s.hasCode.
func (s *Snapshot) findDataDirs(ctx context.Context, root string, git gitFiles) error {
	const probe = "/any-new.entry\x00"
	asked := map[string]bool{root: true}
	var probes strings.Builder
	for path := range git {
		dir := filepath.Dir(path)
		if asked[dir] {
			continue
		}
		asked[dir] = true
		if resolved, _ := filepath.EvalSymlinks(dir); resolved == dir { // git rejects a path through a link
			probes.WriteString(dir + probe)
		}
	}
	out, err := runGit(ctx, root, probes.String(), "check-ignore", "--no-index", "--stdin", "-z")
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 { // nothing is ignored
		return nil
	}
	for dir := range strings.SplitSeq(out, probe) {
		s.ignoring[s.Copy.relative(dir)] = true
	}
	for path := range git {
		above := s.Copy.ancestors(path)
		if slices.ContainsFunc(above, func(dir string) bool { return s.ignoring[dir] }) && isCode(s.root, above[0]) {
			for _, dir := range above {
				s.hasCode[dir] = true
			}
		}
	}
	return err
}

// isCode reports whether an entry is code, configuration or a repository.
func isCode(root, name string) bool {
	head, _ := readFile(filepath.Join(root, name), 4) // only a regular file has one
	return codeName.MatchString(name) || strings.HasPrefix(string(head), "#!") || string(head) == "\x7fELF" || exists(root, name, ".git")
}

func (s *Snapshot) isDataDir(name string) bool { return s.ignoring[name] && !s.hasCode[name] }

// inDataDir reports whether the scan is in a directory that is linked whole.
func (s *Snapshot) inDataDir(name string) bool {
	return len(s.dataDirs) > 0 && isWithin(name, s.dataDirs[len(s.dataDirs)-1])
}

// linkDataDirs replaces each data directory of a new copy by a link, if the project has the same files in it.
func (x *extractor) linkDataDirs() error {
	for _, omitted := range x.copy.Omitted {
		dir := string(omitted)
		if !x.dirs[dir] || !x.projectHas(dir) {
			continue
		}
		if err := errors.Join(x.root.RemoveAll(dir), x.root.Symlink(x.inProject(dir), dir)); err != nil {
			return err
		}
		x.manifest = slices.DeleteFunc(x.manifest, func(name string) bool { return isWithin(name, dir) })
	}
	return nil
}

// projectHas reports whether the project on this machine has a directory, with all files that the new copy has in it.
func (x *extractor) projectHas(dir string) bool {
	if info, err := os.Stat(x.inProject(dir)); err != nil || !info.IsDir() {
		return false
	}
	for name := range x.files {
		if isWithin(name, dir) && !placeholderName.MatchString(name) && !sameContent(x.inCopy(name), x.inProject(name)) {
			return false
		}
	}
	return true
}

// unlinkedDataDirs returns the data directories that the project on this machine has, but that the copy does not link whole.
func (w *Workspace) unlinkedDataDirs() (dirs []string) {
	for _, omitted := range w.copy.Omitted {
		if dir := string(omitted); w.dirs[dir] && exists(w.inProject(dir)) {
			dirs = append(dirs, dir+"/")
		}
	}
	return dirs
}
