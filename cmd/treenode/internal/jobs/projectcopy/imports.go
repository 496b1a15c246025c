package projectcopy

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/pyenv"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file makes Python import the copy's code. Python searches PYTHONPATH before any editable install. A
// subpackage that setuptools maps outside its parent's directory is still imported from the project.

// packageTable matches a pyproject.toml that does more than configure tools.
var packageTable = lazyregexp.New(`(?m)^\s*\[\s*(project|build-system|tool\.poetry|tool\.setuptools)\s*[.\]]`)

// ancestors returns the name of a path in the project, and those of the directories above it.
func (c *Copy) ancestors(path string) (names []string) {
	for ; c.relative(path) != ""; path = filepath.Dir(path) {
		names = append(names, c.relative(path))
	}
	return names
}

// pythonPrefixes adds the environments that "uv run" would find to the job's own.
func (c *Copy) pythonPrefixes(env []string, workDir string, programs []string) []string {
	prefixes := pyenv.Prefixes(env, programs...)
	for _, dir := range c.ancestors(workDir) {
		prefixes = append(prefixes, filepath.Join(string(c.Project), dir, ".venv"))
	}
	return prefixes
}

// pythonPath returns the entries of PYTHONPATH, given the user's own.
func (w *Workspace) pythonPath(own, prefixes []string, workDir string) (dirs []string, _ error) {
	var translated []string
	installed := map[string]bool{}
	for _, install := range pyenv.Installs(prefixes...) {
		found, err := w.mapModules(install.Modules, prefixes)
		if err != nil {
			return nil, err
		}
		for _, dir := range install.Dirs {
			if name := w.copy.relative(dir); w.dirs[name] {
				found = append(found, w.inCopy(name))
			}
		}
		if len(found) == 0 {
			translated = append(translated, w.guessImports(w.copy.relative(install.Source))...)
			continue
		}
		translated = append(translated, found...)
		for _, path := range slices.AppendSeq(install.Dirs, maps.Values(install.Modules)) {
			above := w.copy.ancestors(path)
			if i := slices.IndexFunc(above, w.isInstallable); i >= 0 {
				installed[above[i]] = true
			}
		}
	}
	for _, dir := range w.copy.ancestors(workDir) {
		if !installed[dir] { // a script may activate another environment
			dirs = append(dirs, w.guessImports(dir)...)
		}
	}
	for _, dir := range slices.Concat(own, translated) {
		if !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs, nil
}

// mapModules returns the directories in which Python finds the copied modules of a mapping. It prefers a module's own
// directory to a link, because programs derive paths from __file__.
func (w *Workspace) mapModules(modules map[string]string, prefixes []string) (dirs []string, _ error) {
	for _, module := range slices.Sorted(maps.Keys(modules)) {
		name, imported := w.copy.relative(modules[module]), strings.ReplaceAll(module, ".", "/")
		if !w.dirs[name] {
			name, imported = name+".py", imported+".py"
		}
		if !w.dirs[name] && !w.files[name] {
			continue
		}
		dir, hasSameName := strings.CutSuffix(w.inCopy(name), "/"+imported)
		if !hasSameName || hidesModule(dir, prefixes) {
			dir = fmt.Sprintf("%s/%.6x", w.inCopy(importsDir), sha256.Sum256([]byte(module+" "+name)))
			link := filepath.Join(dir, imported)
			if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
				return nil, err
			}
			if err := os.Symlink(w.inCopy(name), link); err != nil && !errors.Is(err, fs.ErrExist) {
				return nil, err
			}
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}

// hidesModule reports whether a directory has a module with the name of an installed one.
func hidesModule(dir string, prefixes []string) bool {
	installed := pyenv.Modules(prefixes...)
	return slices.ContainsFunc(firstNames(dir, maxEntries), func(name string) bool {
		module, isFile := strings.CutSuffix(name, ".py")
		return installed[module] && (isFile || exists(dir, name, "__init__.py"))
	})
}

func (w *Workspace) isInstallable(dir string) bool {
	text, _ := readFile(filepath.Join(w.path, dir, "pyproject.toml"), maxFileBytes) // the file is optional
	return w.files[filepath.Join(dir, "setup.py")] || packageTable.Match(text)
}

// guessImports returns the usual places of a directory's packages, or nil if the directory cannot be installed.
func (w *Workspace) guessImports(dir string) []string {
	if !w.dirs[dir] || !w.isInstallable(dir) {
		return nil
	}
	if src := filepath.Join(dir, "src"); w.dirs[src] && !w.files[src+"/__init__.py"] {
		return []string{w.inCopy(dir), w.inCopy(src)}
	}
	return []string{w.inCopy(dir)}
}

// ImportNotes returns a warning for each editable install of the project that cannot be redirected to the copy. env and
// programs are as for Workspace.Env.
func (s *Snapshot) ImportNotes(env []string, programs ...string) (notes []string) {
	isLinked := func(path string) bool {
		name := s.Copy.relative(path)
		return name != "" && name != "." && s.entries[name] == nil
	}
	for _, install := range pyenv.Installs(s.Copy.pythonPrefixes(env, s.workDir, programs)...) {
		escapes := install.RunsCode || len(install.Dirs)+len(install.Modules) == 0 || slices.ContainsFunc(install.Dirs, isLinked)
		if escapes && s.Copy.relative(install.Source) != "" {
			notes = append(notes, "warning: the editable install of "+install.Source+" cannot be redirected to the copy, so the job may import your later edits")
		}
	}
	slices.Sort(notes)
	return slices.Compact(notes)
}
