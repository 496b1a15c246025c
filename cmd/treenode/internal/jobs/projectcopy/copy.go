package projectcopy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file describes a copy.

const (
	// maxFileBytes is the size above which a file is linked instead of copied.
	maxFileBytes = 10 << 20
	// maxBytes and maxEntries limit what is copied, and maxLinks what is linked.
	maxBytes   = 100 << 20
	maxEntries = 50_000
	maxLinks   = 10_000
	// maxOmittedBytes limits Copy.Omitted, which each order of a sweep repeats.
	maxOmittedBytes = 1500
	// maxListed is how many names a message shows.
	maxListed = 10

	// nameDigits is how much of the digest is in the name of a copy.
	nameDigits      = 12
	logDirSuffix    = ".logs"
	stateDir        = ".treenode-copy"
	manifestFile    = stateDir + "/manifest"
	sumsFile        = stateDir + "/sums"
	conflictsFile   = stateDir + "/conflicts"
	changesPrefix   = stateDir + "/changed-"
	startedPrefix   = stateDir + "/started-"
	endStatesPrefix = stateDir + "/files-"
	inheritedList   = stateDir + "/inherited"
	sharedDir       = stateDir + "/shared"
	importsDir      = stateDir + "/imports"
	marksDir        = stateDir + "/marks"
)

// Copy identifies the copy in which a job runs. Orders store it as JSON, so paths are bytes. It is immutable.
type Copy struct {
	// Project is the project's absolute path, without symbolic links.
	Project []byte `json:"Project"`
	// Alias is the path by which the user's shell knows the project, if that path differs from Project.
	Alias []byte `json:"Alias,omitempty"`
	// Digest is the SHA-256 of the uncompressed archive, in hexadecimal.
	Digest string `json:"Digest"`
	// Mode has the permissions of the copy's directory, and of LogDir.
	Mode fs.FileMode `json:"Mode"`
	// Commit is the commit that was checked out, if any.
	Commit string `json:"Commit,omitempty"`
	// Omitted lists the entries that are linked instead of copied, up to maxOmittedBytes. A directory that is also
	// in the archive is a data directory.
	Omitted [][]byte `json:"Omitted,omitempty"`
	// Continues is the ID of an earlier part of the job, whose mark a machine must have.
	Continues string `json:"Continues,omitempty"`
	// Suffix ends the name of a successor's own copy, which gets the new files of its predecessors' copies.
	Suffix string `json:"Suffix,omitempty"`
}

// Path returns the copy's directory, which is the same on all machines.
func (c *Copy) Path() string { return string(c.Project) + "@" + c.ID() }

// ID distinguishes the copy from the project's other copies.
func (c *Copy) ID() string { return fmt.Sprintf("%.*s%s", nameDigits, c.Digest, c.Suffix) }

// Continuing returns a duplicate of c with Continues set to id. An empty id means that the job continues no earlier part.
// It returns nil if c is nil.
func (c *Copy) Continuing(id string) *Copy {
	if c == nil {
		return nil
	}
	next := *c
	next.Continues = id
	return &next
}

// LogDir returns the default directory of the logs. It is beside the project, because a machine may lack the project,
// and the submitting machine may never get the copy.
func (c *Copy) LogDir() string { return string(c.Project) + logDirSuffix }

// MakeLogDir creates the directory of a log if it is missing. The directory is no more public than the project.
func (c *Copy) MakeLogDir(log string) error {
	dir, _ := filepath.Split(log)
	return os.MkdirAll(dir, c.Mode)
}

// CreateLog creates a log and its directory if they are missing. The umask is the job's.
func (c *Copy) CreateLog(log string, umask int) error {
	if err := c.MakeLogDir(log); err != nil {
		return err
	}
	file, err := os.OpenFile(log, os.O_RDWR|os.O_CREATE, fs.FileMode(0o666&^umask)) //nolint:gosec // the mode has nine bits
	if err != nil {
		return err
	}
	return file.Close()
}

// ProjectOfLog returns the project whose LogDir contains the log, or "".
func ProjectOfLog(log string) string {
	if project, ok := strings.CutSuffix(filepath.Dir(log), logDirSuffix); ok {
		return project
	}
	return ""
}

// Exists reports whether this machine has the copy. It returns an error if the copy can be neither used nor created.
func (c *Copy) Exists() (bool, error) {
	info, err := os.Lstat(c.Path())
	if errors.Is(err, fs.ErrNotExist) {
		parent := filepath.Dir(c.Path())
		if err := unix.Access(parent, unix.W_OK|unix.X_OK); err != nil {
			// A directory that the user creates in place of an unmounted share would hide the fault, and later the results.
			return false, fmt.Errorf("the copy cannot be made in %s (%w). If that directory is shared, check that it is mounted there. "+
				"Otherwise keep the project in a directory that you can write on every machine, such as your home", parent, err)
		}
		return false, nil
	}
	if err != nil {
		return false, err
	}
	// Others may be able to write in the parent, and must not supply the job's code.
	if !info.IsDir() || int(statOf(info).Uid) != os.Geteuid() {
		return false, fmt.Errorf("%s is not a directory of yours. Move it away", c.Path())
	}
	if _, err := os.Lstat(filepath.Join(c.Path(), manifestFile)); err != nil {
		return false, fmt.Errorf("%s is not a complete copy (%w). Move it away", c.Path(), err)
	}
	return true, nil
}

func statOf(info fs.FileInfo) *syscall.Stat_t {
	return info.Sys().(*syscall.Stat_t) //nolint:errcheck // the assertion holds on every Unix
}

// relative returns the name that an absolute path has in the project, or "" if it has none.
func (c *Copy) relative(path string) string {
	for _, project := range [][]byte{c.Project, c.Alias} {
		name, err := filepath.Rel(string(project), path)
		if err == nil && filepath.IsAbs(path) && filepath.IsLocal(name) {
			return name
		}
	}
	return ""
}

// list joins the first names for a message.
func list(names []string) string {
	if len(names) <= maxListed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
}

// splitNames splits a list whose separator is a zero byte.
func splitNames(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == 0 })
}

func depth(name string) int { return strings.Count(name, "/") }

func exists(elem ...string) bool {
	_, err := os.Lstat(filepath.Join(elem...))
	return err == nil
}
