package order

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

// This file finds out whether a machine has the programs of a job.

// maxShebangBytes is how much of a script's first line Linux reads.
const maxShebangBytes = 256

// Needs are the programs without which a job cannot start.
type Needs struct {
	// Dir and SearchPath are the job's working directory and PATH.
	Dir        []byte `json:"Dir"`
	SearchPath []byte `json:"SearchPath"`
	// Programs are the command's program and, if that is a script, its interpreters. See also AddEnvironments.
	Programs []Program `json:"Programs"`
	// Due is set if an earlier job may still make a program that the submitting machine lacks. That machine must
	// then have it at the start.
	Due bool `json:"Due,omitempty"`
	// Image is set if the command is a "docker run" whose container is part of the job.
	Image *container.Image `json:"Image,omitempty"`
	// Wrapper is set if the job's machine must see its calls of docker; see container.Job.Wraps.
	Wrapper bool `json:"Wrapper,omitempty"`
}

// Program is a program that a machine must have.
type Program struct {
	// Name is as in the command or in the script's first line.
	Name []byte `json:"Name"`
	// Path is where the submitting machine has found it. If it is empty, any path will do.
	Path []byte `json:"Path"`
	// Copied is set if the program comes with the job, as its stored script or in the copy of the project, so that no machine lacks it.
	Copied bool `json:"Copied,omitempty"`
}

// NeedsOf returns the needs of a command that is submitted on this machine.
func NeedsOf(program, dir string, env []string) Needs {
	n := Needs{Dir: []byte(dir), SearchPath: []byte(searchPath(env))}
	n.Add(program)
	line := firstLine(string(n.Programs[0].Path))
	n.Add(Interpreters(line)...)
	if isText(line) || jobscript.IsShell(program) {
		n.AddEnvironments(env)
	}
	return n
}

func isText(line string) bool { return line != "" && !strings.Contains(line, "\x00") }

// AddWrapped adds the active environments if a command starts its program through env, nice or the like. It adds nothing
// if the program is given by its path and is neither a shell nor a script.
func (n *Needs) AddWrapped(args, env []string) {
	program := jobscript.WrappedProgram(args)
	if program == "" {
		return
	}
	path, _ := n.Find(program) // without a file, the line is empty
	if !strings.Contains(program, "/") || jobscript.IsShell(program) || isText(firstLine(path)) {
		n.AddEnvironments(env)
	}
}

// AddEnvironments adds a program of the active virtualenv, and one of the active conda environment unless that is
// "base". A shell or a script needs this check, because the programs that it runs are unknown. On a machine without the
// environment, it would find the system's programs without an error. A second call adds nothing.
func (n *Needs) AddEnvironments(env []string) {
	prefixes := []string{process.Getenv(env, "VIRTUAL_ENV")}
	if process.Getenv(env, "CONDA_DEFAULT_ENV") != "base" {
		prefixes = append(prefixes, process.Getenv(env, "CONDA_PREFIX"))
	}
	for _, prefix := range prefixes {
		path := n.programIn(prefix)
		if path != "" && !slices.ContainsFunc(n.Programs, func(p Program) bool { return string(p.Name) == path }) {
			n.Add(path)
		}
	}
}

// programIn returns the path of an environment's Python, or else of any of its programs. It returns "" if this machine
// has none, as after the environment was removed.
func (n *Needs) programIn(prefix string) string {
	if !filepath.IsAbs(prefix) {
		return ""
	}
	for _, name := range []string{"python", "python3"} {
		if path, err := n.Find(Join(prefix, "bin/"+name)); err == nil {
			return path
		}
	}
	entries, _ := os.ReadDir(Join(prefix, "bin")) // without programs, the environment changes nothing
	for _, entry := range entries {
		if path, err := n.Find(Join(prefix, "bin/"+entry.Name())); err == nil {
			return path
		}
	}
	return ""
}

// Add adds programs, with their paths on this machine.
func (n *Needs) Add(names ...string) {
	for _, name := range names {
		path, _ := n.Find(name) // another machine may have it
		n.Programs = append(n.Programs, Program{Name: []byte(name), Path: []byte(path)})
	}
}

// Paths returns the paths of the programs on the submitting machine.
func (n *Needs) Paths() (paths []string) {
	for _, p := range n.Programs {
		paths = append(paths, string(p.Path))
	}
	return paths
}

func searchPath(env []string) string {
	for _, setting := range slices.Backward(env) {
		if value, ok := strings.CutPrefix(setting, "PATH="); ok {
			return value
		}
	}
	return process.DefaultPath
}

// Find returns the absolute path of the executable file that a job would run for a name. The error is
// fs.ErrPermission if there is only a file that cannot be run.
func (n *Needs) Find(name string) (string, error) {
	candidates := []string{name}
	if !strings.Contains(name, "/") {
		candidates = nil
		for dir := range strings.SplitSeq(string(n.SearchPath), ":") {
			candidates = append(candidates, cmp.Or(dir, ".")+"/"+name)
		}
	}
	failure := fs.ErrNotExist
	for _, path := range candidates {
		path = Join(string(n.Dir), path)
		if info, err := os.Stat(path); err != nil || info.IsDir() {
			continue
		}
		if unix.Access(path, unix.X_OK) == nil {
			return path, nil
		}
		failure = fs.ErrPermission
	}
	return "", failure
}

// Join returns the absolute path of a file, given a directory. Unlike filepath.Join it keeps "..", which leads
// elsewhere after a symbolic link.
func Join(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return strings.TrimSuffix(dir, "/") + "/" + strings.TrimPrefix(path, "./")
}

// firstLine returns the beginning of a file's first line, or "" if it cannot be read.
func firstLine(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close() //nolint:errcheck // it was only read
	head, _ := io.ReadAll(io.LimitReader(file, maxShebangBytes))
	line, _, _ := bytes.Cut(head, []byte("\n"))
	return string(line)
}

// Interpreters returns the program in a script's first line and, if that is env, the program that env runs.
func Interpreters(firstLine string) []string {
	line, ok := strings.CutPrefix(firstLine, "#!")
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
	if !ok || len(words) == 0 {
		return nil
	}
	rest := words[1:]
	if len(rest) > 0 && rest[0] == "-S" {
		rest = rest[1:]
	}
	// After an option or a setting, env may look elsewhere.
	if filepath.Base(words[0]) != "env" || len(rest) == 0 || rest[0][0] == '-' || strings.ContainsAny(rest[0], `=$"'\`) {
		return words[:1]
	}
	return []string{words[0], rest[0]}
}

// Lacking says which program this machine lacks, or returns "".
func (n *Needs) Lacking() string {
	for _, p := range n.Programs {
		path, err := n.Find(string(p.Name))
		switch {
		case p.Copied:
		case errors.Is(err, fs.ErrPermission):
			return fmt.Sprintf("its %q is not executable", p.Name)
		case err != nil && len(p.Path) > 0:
			return fmt.Sprintf("it has no %s", p.Path)
		case err != nil:
			return fmt.Sprintf("it has no program %q", process.ShownName(string(p.Name)))
		case len(p.Path) > 0 && path != string(p.Path):
			return fmt.Sprintf("its %q is %s, not %s", p.Name, path, p.Path)
		}
	}
	return ""
}

// CheckImage checks the job's container, if any. lacks says why this machine cannot get its image, or is "". The call may
// take several seconds.
func (n *Needs) CheckImage(ctx context.Context) (found container.Findings, lacks string) {
	if n.Image == nil || len(n.Programs) == 0 {
		return found, ""
	}
	docker, err := n.Find(string(n.Programs[0].Name))
	if err == nil {
		found, err = n.Image.Check(ctx, docker, string(n.Dir))
	}
	if err != nil {
		return found, fmt.Sprintf("it cannot get the image %s (%v)", n.Image.Name, err)
	}
	return found, ""
}

// FoundAtOrigin returns the needs without the programs that the submitting machine lacked at the submission. If Due is
// set, it keeps those programs too.
func (n Needs) FoundAtOrigin() *Needs {
	n.Programs = slices.DeleteFunc(slices.Clone(n.Programs), func(p Program) bool { return len(p.Path) == 0 && !n.Due })
	return &n
}

// ExitCode returns the exit code of "treenode run" on this machine if it cannot run the command, or else 0.
func (n *Needs) ExitCode() int {
	for _, p := range n.Programs {
		if _, err := n.Find(string(p.Name)); errors.Is(err, fs.ErrPermission) {
			return process.CodeNotRunnable
		} else if err != nil {
			return process.CodeNotFound
		}
	}
	return 0
}

// Remedy returns the likely remedy for a command that the submitting machine cannot run, or "" if it can.
func (n *Needs) Remedy() string {
	i := slices.IndexFunc(n.Programs, func(p Program) bool { return len(p.Path) == 0 })
	if i < 0 {
		return ""
	}
	command, name := string(n.Programs[0].Name), string(n.Programs[i].Name)
	_, err := n.Find(name)
	_, errHere := n.Find("./" + name)
	variable, _, isSetting := strings.Cut(name, "=")
	switch {
	case i > 0 && strings.HasSuffix(name, "\r"):
		return fmt.Sprintf("The lines of %s end as on Windows. Run: sed -i 's/\\r$//' %s", command, command)
	case i > 0 && filepath.Base(command) == "env": // a script from standard input has no name
		return "The script's first line names that program. Correct the line, or activate the environment that has it"
	case i > 0:
		return fmt.Sprintf("The first line of %s names that program. Correct the line, or activate the environment that has it", command)
	case name == "":
		return "The command is empty; a variable may not be set"
	case strings.HasPrefix(name, "~"):
		return "The shell expands \"~\" only outside quotes"
	case errors.Is(err, fs.ErrPermission):
		return "Make it executable: chmod +x " + name
	case errHere == nil:
		return fmt.Sprintf("A program in this directory needs \"./\": write ./%s", name)
	case errors.Is(errHere, fs.ErrPermission):
		return fmt.Sprintf("Run \"chmod +x %s\", and write ./%s; or put its interpreter, such as sh or python, before it", name, name)
	case strings.ContainsAny(name, " \t\n"):
		return "Write the command without the quotes around it, or after \"sh -c\""
	case isSetting && !strings.Contains(variable, "/"):
		return "Set variables before \"treenode submit\", or begin the command with \"env\""
	}
	return "Check its spelling, and activate the environment that has it"
}
