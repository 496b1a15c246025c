package projectcopy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file handles a name that has different contents in the copies of a job's predecessors.

// maxConflicts is how many conflicts the log describes.
const maxConflicts = 100

const conflictRemedy = "If the job needs it, keep only the right version, and retry with --copy"

var numberInName = lazyregexp.New(`\d+(\.\d+)?(e[-+]?\d+)?`)

// dropFailedVersions removes from found the files that a failed job has left, and that its retry has written again in
// another copy. The names have one depth.
//
// Nothing records which job wrote a file, so files of one kind, such as out-*/metrics.json, are counted. A copy's older
// versions are dropped if it still has as many such files for each predecessor as the newer copy. A results.csv to
// which all jobs append fails that test, unless other jobs have left enough files of its kind at the same depth.
func (x *extractor) dropFailedVersions(names []string, found origins) {
	type kind struct {
		source *source
		name   string
	}
	kindOf := func(s *source, name string) kind {
		return kind{s, numberInName.Compiled().ReplaceAllString(filepath.Base(name), "0")}
	}
	newest, counts := map[string]*source{}, map[kind]int{}
	for _, name := range names {
		newest[name] = slices.MaxFunc(found[name], func(a, b *source) int { return a.written(name).Compare(b.written(name)) })
		counts[kindOf(newest[name], name)]++
	}
	for _, name := range names {
		last := newest[name]
		found[name] = slices.DeleteFunc(found[name], func(s *source) bool {
			if s == last || !s.hasOtherJobs || isDir(s.inCopy(name)) {
				return false
			}
			perJob := counts[kindOf(last, name)] / last.predecessors
			if perJob == 0 || counts[kindOf(s, name)] < perJob*s.predecessors {
				return false
			}
			if len(x.conflicts) < maxConflicts/2 { // the rest is for warnings
				x.noteConflict("%s is used instead of the older %s", last.inCopy(name), s.inCopy(name))
			}
			return true
		})
	}
}

// written returns the modification time of an entry, or zero if the entry has gone.
func (s *source) written(name string) time.Time {
	info, err := os.Lstat(s.inCopy(name))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// leaveOut removes a name from the copy. The manifest lists it, so that the project's version is not linked instead.
func (x *extractor) leaveOut(name, a, b string) error {
	x.noteConflict("warning: %s is left out, because %s and %s differ. %s", name, a, b, conflictRemedy)
	x.files[name] = true
	x.manifest = append(x.manifest, name)
	return x.root.RemoveAll(name)
}

// markGaps puts a dangling link in the place of each file that was left out among others with its extension. A job
// that reads results/*.json then fails instead of missing a row, and one that writes the file succeeds. The names have one depth.
func (x *extractor) markGaps(names []string, found origins) error {
	var gaps []string
	extensions := map[string]bool{}
	for _, name := range names {
		switch info, err := os.Lstat(found[name][0].inCopy(name)); {
		case err != nil || !info.Mode().IsRegular():
		case exists(x.inCopy(name)):
			extensions[extension(name)] = true
		case x.files[name]:
			gaps = append(gaps, name)
		}
	}
	for _, name := range gaps {
		if !extensions[extension(name)] {
			continue
		}
		if err := x.root.Symlink(filepath.Base(name)+".rewritten", name); err != nil && !isMissing(err) {
			return err
		}
	}
	return nil
}

// extension is filepath.Ext without digits, so that it is the same for lr-0.1 and lr-0.2.
func extension(name string) string { return strings.TrimRight(filepath.Ext(name), ".0123456789") }

func (x *extractor) noteConflict(format string, args ...any) {
	if len(x.conflicts) < maxConflicts {
		x.conflicts = append(x.conflicts, fmt.Sprintf(format, args...))
	}
}
