package projectcopy

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/wholefile"
)

// This file determines whether a machine can see the results of a job, with or without shared storage, and which
// files are too late to be its results.

// Mark stands for a job that has run in some copy of a project.
type Mark struct {
	Project []byte `json:"Project"`
	Job     string `json:"Job"`
}

// LeaveMark records that a job has started in the copy.
func (w *Workspace) LeaveMark(id string) error {
	return wholefile.Write(filepath.Join(w.inCopy(marksDir), id), nil)
}

// MarkEnd records that a job has ended. The mark's time then comes from the same clock as the times of the job's files.
func (w *Workspace) MarkEnd(id string) error {
	if err := wholefile.Write(filepath.Join(w.inCopy(marksDir), id), []byte("ended")); err != nil {
		return err
	}
	changed := slices.DeleteFunc(slices.Collect(maps.Keys(w.files)), func(name string) bool { return !w.isChanged(name) })
	return wholefile.Write(w.inCopy(changesPrefix+id), []byte(strings.Join(changed, "\x00")))
}

// source is a copy in which predecessors have run.
type source struct {
	*Workspace

	// last is the ID of the one that ended last, at the time ended. Both are zero if that is unknown.
	last  string
	ended time.Time
}

func (w *Workspace) sourceFor(predecessors []string) *source {
	s := &source{Workspace: w}
	for _, id := range predecessors {
		mark := filepath.Join(w.inCopy(marksDir), id)
		if text, _ := readFile(mark, 1); len(text) == 0 { // opening the mark also makes NFS fetch its time
			return &source{Workspace: w}
		}
		if at := modified(mark); at.After(s.ended) {
			s.last, s.ended = id, at
		}
	}
	return s
}

// hadChanged reports whether a submitted file may have had other content when the predecessors ended.
func (s *source) hadChanged(name string) bool {
	text, err := os.ReadFile(s.inCopy(changesPrefix + s.last))
	return err != nil || slices.Contains(splitNames(string(text)), name)
}

func (s *source) isLate(at time.Time) bool { return !s.ended.IsZero() && at.After(s.ended) }

func (s *source) isLateFile(name string) bool {
	return s.isLate(modified(s.original(name))) && !isDir(s.inCopy(name))
}

// hasLateFile reports whether an entry is or contains a late file. It gives up when the context ends.
func (s *source) hasLateFile(ctx context.Context, name string) bool {
	if !isDir(s.inCopy(name)) {
		return s.isLateFile(name)
	}
	return slices.ContainsFunc(firstNames(s.inCopy(name), maxComparedPerDir), func(child string) bool {
		return ctx.Err() == nil && !isExcluded(child) && s.hasLateFile(ctx, filepath.Join(name, child))
	})
}

// MissingMarks returns the IDs of the jobs whose marks this machine does not find, as a text, or "" if it finds all.
func MissingMarks(marks []Mark) (string, error) {
	var missing []string
	found := map[string]map[string]string{}
	for _, mark := range marks {
		project := string(mark.Project)
		if found[project] == nil {
			ids, err := readMarks(project)
			if err != nil {
				return "", err
			}
			found[project] = ids
		}
		if found[project][mark.Job] == "" {
			missing = append(missing, mark.Job)
		}
	}
	return list(missing), nil
}

// markedCopies returns the IDs of the marks in each copy of the project, by its path. The map is never nil.
func (c *Copy) markedCopies(marks []Mark) (map[string][]string, error) {
	copies := map[string][]string{}
	if len(marks) == 0 {
		return copies, nil
	}
	paths, err := readMarks(string(c.Project))
	for _, mark := range marks {
		if path := paths[mark.Job]; path != "" {
			copies[path] = append(copies[path], mark.Job)
		}
	}
	return copies, err
}

// readMarks maps the user's jobs to the copies of a project in which they ran. It lists directories, because NFS may
// remember that a name was missing.
func readMarks(project string) (map[string]string, error) {
	parent, name := filepath.Split(project)
	siblings, err := os.ReadDir(parent)
	if err != nil && !isMissing(err) {
		return nil, err
	}
	ids := map[string]string{}
	for _, sibling := range siblings {
		if !strings.HasPrefix(sibling.Name(), name+"@") {
			continue
		}
		if info, err := sibling.Info(); err != nil || int(statOf(info).Uid) != os.Geteuid() { // others must not supply a job's files
			continue
		}
		marks, err := os.ReadDir(filepath.Join(parent, sibling.Name(), marksDir))
		if err != nil && !isMissing(err) && !errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
		for _, mark := range marks {
			ids[mark.Name()] = parent + sibling.Name()
		}
	}
	return ids, nil
}
