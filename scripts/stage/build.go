package stage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// profile is the compiler's profile in a source tree.
const profile = "cmd/treenode/release.pgo"

// Build builds a static binary from a source tree, as for a release. It uses -trimpath, so different
// trees share the build cache.
func Build(ctx context.Context, tree, program string, tags ...string) error {
	program, err := filepath.Abs(program)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags", strings.Join(tags, ","), "-o", program, "./cmd/treenode") //nolint:gosec // paths of our own
	cmd.Dir, cmd.Env = tree, append(os.Environ(), "CGO_ENABLED=0")
	// Earlier releases have a default.pgo instead. The caller's flags come last, so that -pgo=off wins.
	if _, err := os.Stat(filepath.Join(tree, profile)); err == nil {
		cmd.Env = append(cmd.Env, "GOFLAGS=-pgo="+profile+" "+os.Getenv("GOFLAGS"))
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build in %s: %w\n%s", tree, err, out)
	}
	return nil
}

// Program returns given or, if that is empty, builds the current directory's tree into dir.
func Program(ctx context.Context, given, dir string) (string, error) {
	if given != "" {
		return given, nil
	}
	built := filepath.Join(dir, "treenode")
	return built, Build(ctx, ".", built)
}

// LastRelease is the ref that makes Previous use the release that scripts/last-release names.
const LastRelease = "last-release"

// Previous returns the path of an earlier version's binary. ref is either a binary or a git ref, which
// is built and cached in cacheDir.
func Previous(ctx context.Context, tree, ref, cacheDir string) (string, error) {
	if info, err := os.Stat(ref); err == nil && info.Mode().IsRegular() {
		return filepath.Abs(ref)
	}
	if ref == LastRelease {
		named, err := os.ReadFile(filepath.Join(tree, "scripts", "last-release"))
		if err != nil {
			return "", err
		}
		ref = strings.TrimSpace(string(named))
	}
	commit, err := git(ctx, tree, "rev-parse", "--verify", "--short", ref+"^{commit}")
	if err != nil {
		return "", err
	}
	program, err := filepath.Abs(filepath.Join(cacheDir, "treenode-"+commit))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(program); !errors.Is(err, fs.ErrNotExist) { //nolint:gosec // named after a commit, in our own cache
		return program, err
	}
	return program, buildCommit(ctx, tree, commit, program)
}

// Level returns the newest level of log entries that a program reads, as its version command prints it.
func Level(ctx context.Context, program string) (int, error) {
	out, err := exec.CommandContext(ctx, program, "version").Output()
	if err != nil {
		return 0, fmt.Errorf("%s version: %w", program, err)
	}
	var level int
	_, rest, _ := strings.Cut(string(out), "log entries up to level ")
	if _, err := fmt.Sscan(rest, &level); err != nil {
		return 0, fmt.Errorf("%s version prints no format level: %q", program, out)
	}
	return level, nil
}

// buildCommit builds a commit in a temporary directory.
func buildCommit(ctx context.Context, tree, commit, program string) (err error) {
	sources, err := os.MkdirTemp("", "treenode-sources-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(sources)) }()
	archive := filepath.Join(sources, "archive.tar")
	if _, err := git(ctx, tree, "archive", "-o", archive, commit); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "tar", "-xf", archive, "-C", sources).CombinedOutput(); err != nil { //nolint:gosec // paths of our own
		return fmt.Errorf("tar: %w\n%s", err, out)
	}
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil { //nolint:gosec // programs, for whoever runs them
		return err
	}
	return Build(ctx, sources, program)
}

func git(ctx context.Context, tree string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", args...) //nolint:gosec // a ref that the caller names
	cmd.Dir = tree
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
