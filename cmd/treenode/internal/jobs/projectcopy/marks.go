package projectcopy

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/cluster/wholefile"
)

// This file determines whether a machine can see the results of a job, with or without shared storage.

// Mark stands for a job that has run in some copy of a project.
type Mark struct {
	Project []byte `json:"Project"`
	Job     string `json:"Job"`
}

// LeaveMark records that a job has started in the copy.
func (w *Workspace) LeaveMark(id string) error {
	return wholefile.Write(filepath.Join(w.inCopy(marksDir), id), nil)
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
