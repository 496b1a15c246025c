package projectcopy

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file compares the files that a job would get on a machine with the project on the submitting machine.

const (
	// maxCompared is about how many linked files are compared, and maxComparedPerDir how many of one directory.
	maxCompared       = 2000
	maxComparedPerDir = 200
	// maxHashedBytes is the size up to which content is compared instead of time.
	maxHashedBytes = 16 << 10
	// inspectTimeout is when a machine stops looking at further files.
	inspectTimeout = 3 * time.Second
)

var cacheName = lazyregexp.New(`^(\.(\w+_)?cache|\.ipynb_checkpoints|\.tox|\.idea|\.vscode|\.DS_Store|node_modules|.*(\.egg-info|\.pyc|\.swp|~))$`)

// Query asks a machine about its files.
type Query struct {
	// Files are linked entries, as the submitting machine has them. A directory precedes its entries.
	Files []File `json:"Files,omitempty"`
	// Marks select the copies to describe, besides the job's own.
	Marks []Mark `json:"Marks,omitempty"`
	// Predecessors are the jobs whose files the job expects in its own copy. CopyReport.New omits those files.
	Predecessors []Mark `json:"Predecessors,omitempty"`
}

// File is an entry of a project.
type File struct {
	Name    []byte  `json:"Name"`
	Version Version `json:"Version"`
}

// Version identifies the content of an entry. It is zero if the entry is missing.
type Version struct {
	IsDir bool  `json:"IsDir,omitempty"`
	Size  int64 `json:"Size,omitempty"`
	// Time is in seconds since 1970.
	Time int64  `json:"Time,omitempty"`
	Sum  string `json:"Sum,omitempty"`
}

// Report is the response to a Query.
type Report struct {
	// Files has the machine's versions of the entries that differ, and of some that the query lacks.
	Files  []File       `json:"Files,omitempty"`
	Copies []CopyReport `json:"Copies,omitempty"`
	// LeftOut lists the paths of the late files in the copies of Query.Predecessors, if all of those have started.
	LeftOut string `json:"LeftOut,omitempty"`
	// Shared is set by the caller of Inspect if the machine sees the submitting machine's directory.
	Shared bool `json:"Shared,omitempty"`
}

// CopyReport describes a copy on a machine.
type CopyReport struct {
	Path []byte `json:"Path"`
	// Jobs has the IDs of the query's marks that are in the copy.
	Jobs []string `json:"Jobs,omitempty"`
	// IsUnchanged is set if jobs have certainly written nothing there. New lists what they have written, except caches.
	IsUnchanged bool   `json:"IsUnchanged,omitempty"`
	New         string `json:"New,omitempty"`
	// Unlinked lists the data directories that the machine has, but that are not linked whole.
	Unlinked string `json:"Unlinked,omitempty"`
}

func (c *Copy) inProject(name string) string { return filepath.Join(string(c.Project), name) }

func (c *Copy) versionOf(name string) Version {
	info, err := os.Stat(c.inProject(name))
	if err != nil || info.IsDir() {
		return Version{IsDir: err == nil}
	}
	v := Version{Size: info.Size(), Time: info.ModTime().Unix()}
	if info.Mode().IsRegular() && v.Size <= maxHashedBytes {
		path, _ := filepath.EvalSymlinks(c.inProject(name)) // without a sum, the time is compared
		v.Sum = checksum(path)
	}
	return v
}

func (v Version) matches(other Version) bool {
	return v == other || (v.Sum != "" && v.Sum == other.Sum)
}

// isIncidental reports whether an entry is an environment, a cache or the like, which may differ between machines.
func isIncidental(path string) bool {
	if isExcluded(path) || cacheName.MatchString(filepath.Base(path)) || placeholderName.MatchString(path) {
		return true
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		return isLog(path)
	}
	return isEnvironment(path)
}

// firstNames returns up to n names of a directory, sorted, or nil if it cannot be read.
func firstNames(path string, n int) []string {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	defer dir.Close()               //nolint:errcheck // it was only read
	names, _ := dir.Readdirnames(n) // an empty directory is an error
	slices.Sort(names)
	return names
}

// LinkedFiles returns Query.Files. Each linked entry gets an equal share of the limit, for its topmost files.
func (c *Copy) LinkedFiles() (files []File) {
	for i, omitted := range c.Omitted {
		share := (maxCompared - len(files)) / (len(c.Omitted) - i)
		names := []string{string(omitted)}
		for next := 0; next < min(share, len(names)); next++ {
			name := names[next]
			if isIncidental(c.inProject(name)) {
				continue
			}
			files = append(files, File{Name: []byte(name), Version: c.versionOf(name)})
			if len(names) < share {
				names = append(names, c.children(name)...)
			}
		}
	}
	return files
}

func (c *Copy) children(dir string) (names []string) {
	for _, name := range firstNames(c.inProject(dir), maxComparedPerDir) {
		names = append(names, filepath.Join(dir, name))
	}
	return names
}

// Inspect responds to a query on the job's machine. It changes nothing, and omits what it cannot read in time.
func (c *Copy) Inspect(ctx context.Context, q *Query) *Report {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	r := &Report{Copies: c.inspectCopies(ctx, q), LeftOut: list(c.leftOut(ctx, q.Predecessors))}
	others := c.children(".")
	if exists(c.inProject(".git")) {
		out, _ := runGit(ctx, string(c.Project), "", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
		others = splitNames(out)
	}
	known := map[string]bool{}
	for _, file := range q.Files {
		if ctx.Err() != nil {
			return r
		}
		name := string(file.Name)
		known[name] = true
		if version := c.versionOf(name); !version.matches(file.Version) {
			r.Files = append(r.Files, File{Name: file.Name, Version: version})
		} else if version.IsDir && len(others) < maxCompared {
			others = append(others, c.children(name)...)
		}
	}
	for _, name := range others[:min(len(others), maxCompared)] {
		name = filepath.Clean(name)
		if !known[name] && ctx.Err() == nil && !isIncidental(c.inProject(name)) {
			known[name] = true
			r.Files = append(r.Files, File{Name: []byte(name), Version: c.versionOf(name)})
		}
	}
	return r
}

func (c *Copy) inspectCopies(ctx context.Context, q *Query) (reports []CopyReport) {
	copies, _ := c.markedCopies(q.Marks) // the job's start reports these errors
	predecessors, _ := c.markedCopies(q.Predecessors)
	if copies[c.Path()] == nil {
		copies[c.Path()] = []string{}
	}
	for _, path := range slices.Sorted(maps.Keys(copies)) {
		w, err := c.read(path)
		if err != nil {
			continue
		}
		names, err := w.newEntries(ctx)
		r := CopyReport{Path: []byte(path), Jobs: copies[path], IsUnchanged: err == nil && len(names) == 0, Unlinked: list(w.unlinkedDataDirs())}
		if ids := predecessors[path]; len(ids) > 0 && path == c.Path() {
			s := w.sourceFor(ids)
			names = slices.DeleteFunc(names, func(name string) bool { return len(s.lateFiles(ctx, name)) == 0 })
		}
		r.New = list(w.labels(slices.DeleteFunc(names, func(name string) bool { return ctx.Err() == nil && isIncidental(w.inCopy(name)) })))
		reports = append(reports, r)
	}
	return reports
}

// leftOut returns the paths of the files that a successor's own copy would not get. It returns nil if the successor needs no
// such copy, or if a predecessor has yet to run, and so may still end after those files were written.
func (c *Copy) leftOut(ctx context.Context, predecessors []Mark) (paths []string) {
	copies, _ := c.markedCopies(predecessors) // the job's start reports this error
	marked, inherits := 0, false
	for _, path := range slices.Sorted(maps.Keys(copies)) {
		w, err := c.read(path)
		if err != nil {
			continue
		}
		names, _ := w.newEntries(ctx) // the names before an error are still new
		marked += len(copies[path])
		inherits = inherits || (len(names) > 0 && path != c.Path())
		s := w.sourceFor(copies[path])
		for _, name := range names {
			for _, late := range s.lateFiles(ctx, name) {
				paths = append(paths, s.inCopy(late))
			}
		}
	}
	if !inherits || marked < len(predecessors) {
		return nil
	}
	return paths
}

// HasNoResults reports whether this machine has a copy with the mark of a job, in which jobs have written nothing.
func (c *Copy) HasNoResults(ctx context.Context, job string) bool {
	r := Report{Copies: c.inspectCopies(ctx, &Query{Marks: []Mark{{Project: c.Project, Job: job}}})}
	found := r.CopyOf(job)
	return found != nil && found.IsUnchanged
}

// CopyOf returns the copy that has the mark of a job, or nil.
func (r *Report) CopyOf(job string) *CopyReport {
	for i := range r.Copies {
		if slices.Contains(r.Copies[i].Jobs, job) {
			return &r.Copies[i]
		}
	}
	return nil
}

// Predecessors reports whether the machine has all the marks, and whether one is in a copy with new files other than own.
func (r *Report) Predecessors(marks []Mark, own string) (hasAll, needsFiles bool) {
	for _, mark := range marks {
		found := r.CopyOf(mark.Job)
		if found == nil {
			return false, false
		}
		needsFiles = needsFiles || (!found.IsUnchanged && string(found.Path) != own)
	}
	return true, needsFiles
}

// Differences describes on the submitting machine how the linked files in a report differ, as in "lacks .env".
func (c *Copy) Differences(q *Query, r *Report) (clauses []string) {
	asked := map[string]Version{}
	for _, file := range q.Files {
		asked[string(file.Name)] = file.Version
	}
	var lacking, extra, older, other []string
	covered := map[string]bool{}
	for _, file := range r.Files {
		name, theirs := string(file.Name), file.Version
		ours := c.versionOf(name)
		resolved, _ := filepath.EvalSymlinks(c.inProject(name)) // the result is empty if the file is missing
		label := name
		if ours.IsDir || theirs.IsDir {
			label += "/"
		}
		switch {
		case covered[filepath.Dir(name)]:
		case ours != asked[name], ours.matches(theirs): // the entry was not asked about, or a job is writing it
			continue
		case r.Shared && (resolved == "" || c.relative(resolved) != ""): // only a link can lead to a local disk
			continue
		case theirs == Version{}:
			lacking = append(lacking, label)
		case ours == Version{}:
			extra = append(extra, label)
		case theirs.Time < ours.Time:
			older = append(older, label)
		default:
			other = append(other, label)
		}
		covered[name] = true
	}
	add := func(names []string, one, several string) {
		if len(names) == 1 {
			clauses = append(clauses, fmt.Sprintf(one, names[0]))
		} else if len(names) > 1 {
			clauses = append(clauses, fmt.Sprintf(several, list(names)))
		}
	}
	add(lacking, "lacks %s", "lacks %s")
	add(extra, "has %s, which you lack", "has %s, which you lack")
	add(older, "its %s is older than yours", "its %s are older than yours")
	add(other, "its %s differs from yours", "its %s differ from yours")
	return clauses
}
