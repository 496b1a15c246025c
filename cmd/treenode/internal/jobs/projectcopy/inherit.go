package projectcopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// This file gives a successor's own copy what is new in the copies of its predecessors. It only reads those copies.

// maxInheritedBytes is the size above which a predecessor's file is linked instead of copied.
const maxInheritedBytes = 1 << 30

// source is a copy in which predecessors have run.
type source struct {
	*Workspace

	predecessors int
	// hasOtherJobs is set if further jobs have run there, such as a failed attempt.
	hasOtherJobs bool
}

// origins maps each name to the copies in which it is new.
type origins map[string][]*source

// inherit adds the new files of the project's copies that have one of the marks.
func (x *extractor) inherit(predecessors []Mark) error {
	copies, err := x.copy.markedCopies(predecessors)
	if err != nil {
		return err
	}
	found := origins{}
	for _, path := range slices.Sorted(maps.Keys(copies)) {
		w, err := x.copy.read(path)
		if err != nil {
			return err
		}
		s := &source{Workspace: w, predecessors: len(copies[path])}
		s.hasOtherJobs = len(firstNames(w.inCopy(marksDir), maxEntries)) > s.predecessors
		names, err := w.newEntries(context.Background())
		if err != nil {
			return err
		}
		for _, name := range names {
			found[name] = append(found[name], s)
		}
	}
	return x.inheritAll(found)
}

// inheritAll handles one level of depth at a time, so that all sources of a name are known when it is reached.
func (x *extractor) inheritAll(found origins) error {
	var dirs []string
	for level := 0; len(found) > 0; level++ {
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(found)), func(name string) bool { return depth(name) != level })
		x.dropFailedVersions(names, found)
		for _, name := range names {
			if err := x.inheritEntry(name, found); err != nil && !isMissing(err) { // other jobs may still run in the source
				return fmt.Errorf("cannot copy %s: %w", found[name][0].inCopy(name), err)
			}
			if !x.dirs[name] && isDir(x.inCopy(name)) {
				dirs = append(dirs, name)
			}
		}
		if err := x.markGaps(names, found); err != nil {
			return err
		}
		maps.DeleteFunc(found, func(name string, _ []*source) bool { return depth(name) == level })
	}
	// An inherited directory hides the project's, to which another predecessor may have written through a link.
	for _, dir := range dirs {
		for _, child := range firstNames(x.inProject(dir), maxEntries) {
			if name := filepath.Join(dir, child); !x.files[name] && !exists(x.inCopy(name)) {
				if err := x.root.Symlink(x.inProject(name), name); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// inheritEntry copies one entry, unless its versions conflict. It adds the entries of a directory to found.
func (x *extractor) inheritEntry(name string, found origins) error {
	first := found[name][0]
	path, submitted := first.inCopy(name), filepath.Join(x.copy.Path(), name)
	for _, dir := range x.copy.ancestors(x.inProject(filepath.Dir(name))) {
		if x.files[dir] {
			x.noteConflict("warning: %s is left out, because %s is no directory in this copy", path, dir)
			return nil
		}
	}
	agrees := func(other string) bool { return (isDir(path) && isDir(other)) || sameContent(path, other) }
	isEdited := x.dirs[name] || (x.files[name] && x.sums[name] != first.sums[name])
	if isEdited && !agrees(x.inCopy(name)) {
		if !x.dirs[name] && !isCode(x.path, name) {
			return x.leaveOut(name, path, "the submitted "+x.inProject(name))
		}
		x.noteConflict("warning: %s is left out, because you have submitted another %s", path, submitted)
		return nil
	}
	for _, other := range found[name][1:] {
		if !agrees(other.inCopy(name)) {
			return x.leaveOut(name, path, other.inCopy(name))
		}
	}
	if err := x.copyEntry(first.Workspace, name); err != nil || !isDir(x.inCopy(name)) {
		return err
	}
	for _, source := range found[name] {
		entries, err := os.ReadDir(source.inCopy(name))
		if err != nil && !isMissing(err) {
			return err
		}
		for _, entry := range entries {
			if child := filepath.Join(name, entry.Name()); entry.Name() != "__pycache__" && !source.isLinked(child) {
				found[child] = append(found[child], source)
			}
		}
	}
	return nil
}

// copyEntry copies a file or a link, or creates a directory. It skips pipes and sockets.
func (x *extractor) copyEntry(source *Workspace, name string) error {
	path := source.inCopy(name)
	info, err := os.Lstat(path)
	if err != nil || x.dirs[name] {
		return err
	}
	if err := errors.Join(x.root.MkdirAll(filepath.Dir(name), 0o700), x.root.RemoveAll(name)); err != nil {
		return err
	}
	if info.IsDir() && !isEnvironment(path) {
		delete(x.files, name)
		return x.makeDir(name, permissions(info)|0o700)
	}
	x.files[name] = true
	switch {
	case info.IsDir(), info.Size() > maxInheritedBytes:
		return x.root.Symlink(path, name)
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := os.Readlink(path)
		if err != nil {
			return err
		}
		if isWithin(target, source.path) { // the job must not write to its predecessor's file
			target = x.copy.Path() + target[len(source.path):]
		}
		return x.root.Symlink(target, name)
	case !info.Mode().IsRegular():
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // it was only read
	return x.writeFile(name, permissions(info), info.ModTime(), file)
}
