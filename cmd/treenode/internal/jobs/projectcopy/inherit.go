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

const (
	// maxInheritedBytes is the size above which a predecessor's file is linked instead of copied.
	maxInheritedBytes = 1 << 30
	// maxConflicts is how many conflicts the log describes.
	maxConflicts = 100
)

// origins maps each name to the copies in which it is new.
type origins map[string][]*Workspace

// inherit adds the new files of the project's copies that have one of the marks.
func (x *extractor) inherit(predecessors []Mark) error {
	copies, err := x.copy.markedCopies(predecessors)
	if err != nil {
		return err
	}
	if shared := x.copy.sharedPath(); x.copy.InheritsShared && exists(shared) {
		copies[shared] = nil
	}
	found := origins{}
	for _, path := range slices.Sorted(maps.Keys(copies)) {
		source, err := x.copy.read(path)
		if err != nil {
			return err
		}
		names, err := source.newEntries(context.Background())
		if err != nil {
			return err
		}
		for _, name := range names {
			found[name] = append(found[name], source)
		}
	}
	return x.inheritAll(found)
}

// inheritAll handles one level of depth at a time, so that all sources of a name are known when it is reached.
func (x *extractor) inheritAll(found origins) error {
	var dirs []string
	for level := 0; len(found) > 0; level++ {
		for _, name := range slices.Sorted(maps.Keys(found)) {
			if depth(name) != level {
				continue
			}
			if err := x.inheritEntry(name, found); err != nil && !isMissing(err) { // other jobs may still run in the source
				return fmt.Errorf("cannot copy %s: %w", found[name][0].inCopy(name), err)
			}
			if !x.dirs[name] && isDir(x.inCopy(name)) {
				dirs = append(dirs, name)
			}
			delete(found, name)
		}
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
			x.noteConflict("%s is left out, because %s is no directory in this copy", path, dir)
			return nil
		}
	}
	agrees := func(other string) bool { return (isDir(path) && isDir(other)) || sameContent(path, other) }
	isEdited := x.dirs[name] || (x.files[name] && x.sums[name] != first.sums[name])
	if isEdited && !agrees(x.inCopy(name)) {
		if !x.dirs[name] && !isCode(x.path, name) {
			return x.leaveOut(name, path, "the submitted "+x.inProject(name))
		}
		x.noteConflict("%s is left out, because you have submitted another %s", path, submitted)
		return nil
	}
	for _, other := range found[name][1:] {
		if !agrees(other.inCopy(name)) {
			return x.leaveOut(name, path, other.inCopy(name))
		}
	}
	if err := x.copyEntry(first, name); err != nil || !isDir(x.inCopy(name)) {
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

// leaveOut removes a name from the copy. The manifest lists it, so that the project's version is not linked instead.
func (x *extractor) leaveOut(name, a, b string) error {
	x.noteConflict("%s is left out, because %s and %s differ", name, a, b)
	x.files[name] = true
	x.manifest = append(x.manifest, name)
	return x.root.RemoveAll(name)
}

func (x *extractor) noteConflict(format string, args ...any) {
	if len(x.conflicts) < maxConflicts {
		x.conflicts = append(x.conflicts, "warning: "+fmt.Sprintf(format, args...))
	}
}
