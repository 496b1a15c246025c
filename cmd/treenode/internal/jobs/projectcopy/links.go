package projectcopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file links what was not copied.

// link updates the links from the copy to the project. It replaces nothing, and other jobs may do the same at once.
func (w *Workspace) link(ctx context.Context) error {
	root, err := os.OpenRoot(w.copy.Path())
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // it has no buffered writes
	if err := w.removeDanglingLinks(root); err != nil {
		return err
	}
	names, err := w.uncopied(string(w.copy.Project))
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return exists(w.inCopy(name)) })
	names = w.withoutCode(ctx, names)
	if len(names) > maxLinks {
		return fmt.Errorf("more than %d links are needed, such as %s", maxLinks, names[len(names)/2])
	}
	for _, name := range names {
		err := root.Symlink(w.inProject(name), name)
		if err != nil && !errors.Is(err, fs.ErrExist) && !isMissing(err) { // a job may have removed the directory
			return err
		}
	}
	return nil
}

// removeDanglingLinks removes the links to what the project no longer has, so that a job can create those entries.
func (w *Workspace) removeDanglingLinks(root *os.Root) error {
	names, err := w.uncopied(w.copy.Path())
	for _, name := range names {
		if _, err := os.Lstat(w.inProject(name)); !isMissing(err) || !w.isLinked(name) {
			continue
		}
		if err := root.Remove(name); err != nil && !isMissing(err) {
			return err
		}
	}
	return err
}

// withoutCode drops the entries that git regards as part of the project on this machine. They are from another version,
// and a module among them could hide a module in the copy.
func (w *Workspace) withoutCode(ctx context.Context, names []string) []string {
	if len(names) == 0 || !exists(w.inProject(".git")) {
		return names
	}
	git, _ := listGitFiles(ctx, string(w.copy.Project), "--directory") // if git is missing, all entries are linked
	return slices.DeleteFunc(names, func(name string) bool {
		path := w.inProject(name)
		if git[path] == ignored || slices.ContainsFunc(w.copy.Omitted, func(omitted []byte) bool { return string(omitted) == name }) {
			return false
		}
		info, err := os.Lstat(path)
		return err != nil || isSmallFile(info) || (info.IsDir() && git[path] == tracked)
	})
}

// uncopied returns the sorted names of the entries that were not copied although their directory was. root is the
// project or the copy.
func (w *Workspace) uncopied(root string) (names []string, _ error) {
	for dir := range w.dirs {
		entries, err := os.ReadDir(filepath.Join(root, dir))
		if err != nil && !isMissing(err) {
			return nil, err
		}
		for _, entry := range entries {
			if name := filepath.Join(dir, entry.Name()); !w.dirs[name] && !w.files[name] && !isExcluded(name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names, nil
}

func (w *Workspace) isLinked(name string) bool {
	target, err := os.Readlink(w.inCopy(name))
	return err == nil && target == w.inProject(name)
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

var libraryName = lazyregexp.New(`\.so(\.\d+)*$`)

// linkNotes names what is linked, and the links that may not behave as the user expects.
func (s *Snapshot) linkNotes() []string {
	notes := []string{"these are not copied, but linked if the job's machine has them: " + list(s.omitted)}
	var compiled, hidden []string
	for _, name := range s.omitted {
		if libraryName.MatchString(name) {
			compiled = append(compiled, name)
		} else if s.ignoring[filepath.Dir(name)] && isDir(s.Copy.inProject(name)) {
			hidden = append(hidden, name)
		}
	}
	if len(compiled) > 0 {
		notes = append(notes, "this compiled code is not frozen, so a later build changes it for the job: "+list(compiled))
	}
	if len(hidden) > 0 {
		notes = append(notes, "these are linked one by one, because their parent has code or is the working directory, so os.walk and find do not enter them: "+list(hidden))
	}
	return notes
}
