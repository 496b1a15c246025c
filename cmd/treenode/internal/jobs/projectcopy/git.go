package projectcopy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// This file asks git what belongs to a project.

// gitStatus is what git knows of a path.
type gitStatus int

const (
	ignored gitStatus = iota
	untracked
	tracked
)

// gitFiles has the status of the files of one work tree and of their directories, by absolute path.
type gitFiles map[string]gitStatus

// repositoryVariables would make git read another repository. Git sets them when it runs a hook.
var repositoryVariables = []string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR"}

func runGit(ctx context.Context, dir, input string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", append([]string{"-c", "core.fsmonitor="}, args...)...) //nolint:gosec // the subcommands are constants
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(input)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(setting string) bool {
		name, _, _ := strings.Cut(setting, "=")
		return slices.Contains(repositoryVariables, name)
	})
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s has failed in %s (%w) %s", args[0], dir, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}

// listGitFiles lists a work tree. A submodule or a nested repository is a single entry.
func listGitFiles(ctx context.Context, root string, flags ...string) (gitFiles, error) {
	out, err := runGit(ctx, root, "", append([]string{"ls-files", "-z", "-t", "--cached", "--others", "--exclude-standard"}, flags...)...)
	if err != nil {
		return nil, err
	}
	files := gitFiles{}
	for line := range strings.SplitSeq(out, "\x00") {
		tag, name, _ := strings.Cut(line, " ")
		status := tracked
		if tag == "?" {
			status = untracked
		}
		for path := filepath.Join(root, name); path != root && files[path] < status; path = filepath.Dir(path) {
			files[path] = status
		}
	}
	return files, nil
}

// isUnignored reports whether no rule of git ignores a path. listGitFiles cannot tell that for an empty directory, because
// git lists only files.
func isUnignored(ctx context.Context, path string) bool {
	_, err := runGit(ctx, filepath.Dir(path), "", "check-ignore", "-q", "./"+filepath.Base(path))
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == 1
}
