package process

import (
	"bytes"
	"errors"
	"os"
	"syscall"
)

const (
	// scriptProbeBytes is how much of a file is read to tell a script from a foreign binary.
	scriptProbeBytes = 80
)

var errNotFound = errors.New("executable file not found in $PATH")

// startCommand starts a command as a shell would, and returns its PID. Unlike os/exec, it runs
// scripts without "#!" and programs that PATH finds in the current directory. The command
// inherits every descriptor without close-on-exec, and is killed if the calling thread exits.
func startCommand(args, env []string) (int, error) {
	attr := &syscall.ProcAttr{Env: env, Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}}
	return execute(args, env, func(path string, args []string) (int, error) {
		awaitFile(path)
		return syscall.ForkExec(path, args, attr) //nolint:gosec // the command that the user named
	})
}

// awaitFile returns once a program's file server responds. A fork that waited for it instead would stop all
// goroutines, including the one that renews the claim.
func awaitFile(path string) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		_ = isScript(path) // called only because it reads the file
	}
}

// Exec replaces this process with a command, which it finds as Supervisor.Run does. It returns only a *StartError.
func Exec(args, env []string) error {
	keepIgnoredSignals()
	_, err := execute(args, env, func(path string, args []string) (int, error) {
		return 0, syscall.Exec(path, args, env) //nolint:gosec // the command that the user named
	})
	return err
}

// execute finds a command, and calls start with its program or with the shell.
func execute(args, env []string, start func(path string, args []string) (int, error)) (int, error) {
	path, found := LookPath(args[0], env)
	if !found {
		return 0, &StartError{CodeNotFound, args[0], errNotFound}
	}
	pid, err := start(path, args)
	if errors.Is(err, syscall.ENOEXEC) && isScript(path) {
		pid, err = start("/bin/sh", append([]string{"sh", "--", path}, args[1:]...))
	}
	switch {
	case errors.Is(err, syscall.ENOENT):
		return 0, &StartError{CodeNotFound, args[0], err}
	case err != nil:
		return 0, &StartError{CodeNotRunnable, args[0], err}
	}
	return pid, nil
}

// LookPath returns the first executable file of that name in the PATH of env or, failing that, the first file.
func LookPath(name string, env []string) (path string, found bool) {
	if bytes.ContainsRune([]byte(name), '/') {
		return name, true
	}
	dirs := []byte(DefaultPath)
	for _, setting := range env {
		if value, ok := bytes.CutPrefix([]byte(setting), []byte("PATH=")); ok {
			dirs = value
		}
	}
	const executable = 1 // X_OK
	for dir := range bytes.SplitSeq(dirs, []byte(":")) {
		candidate := string(dir) + "/" + name
		if len(dir) == 0 {
			candidate = "./" + name
		}
		if info, err := os.Stat(candidate); err != nil || info.IsDir() {
			continue
		}
		if syscall.Access(candidate, executable) == nil {
			return candidate, true
		}
		if path == "" {
			path = candidate
		}
	}
	return path, path != ""
}

// isScript reports whether the first line of a file is text.
func isScript(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it was only read
	head := make([]byte, scriptProbeBytes)
	n, _ := f.Read(head) // an empty file is a script
	line, _, _ := bytes.Cut(head[:n], []byte("\n"))
	return bytes.IndexByte(line, 0) < 0
}
