package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// testTimeout limits a test of mutated code, which may hang.
const testTimeout = 100 * time.Second

// catch runs the test with the mutation. It returns the failure, or "" if the test passed.
func (t target) catch(ctx context.Context, root, overlay, dir string) (string, error) {
	// The test must pass without the mutation. The go command caches that result.
	if _, err := goCommand(ctx, root, "test", "-run", t.pattern(), t.dir); err != nil {
		return "", fmt.Errorf("%s fails without the mutation, too: %w", t, err)
	}
	binary := filepath.Join(dir, "mutated.test")
	if _, err := goCommand(ctx, root, "test", "-overlay", overlay, "-c", "-o", binary, t.dir); err != nil {
		return "", fmt.Errorf("the mutated program does not compile: %w", err)
	}
	c := exec.CommandContext(ctx, binary, "-test.run", t.pattern(), "-test.v", "-test.timeout", testTimeout.String()) //nolint:gosec // built above
	c.Dir = filepath.Join(root, filepath.FromSlash(t.dir))
	out, err := c.CombinedOutput()
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if !strings.Contains(string(out), "=== RUN   "+t.name+"\n") {
		return "", fmt.Errorf("there is no test %s", t)
	}
	var ended *exec.ExitError
	switch {
	case err == nil:
		return "", nil
	case !errors.As(err, &ended):
		return "", err
	}
	return failure(string(out)), nil
}

func (t target) pattern() string { return "^" + t.name + "$" }

// seedOnlyLine matches a line that ends with a seed.
var seedOnlyLine = regexp.MustCompile(`seed(s from |[ =])\d+$`)

// failure returns the first line of a failed test's output that describes the failure, skipping lines
// that only print the seed.
func failure(out string) string {
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "panic: ") || strings.Contains(line, "_test.go:") && !seedOnlyLine.MatchString(line) {
			return line
		}
	}
	return "it failed"
}
