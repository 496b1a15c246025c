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

// Mutated code may hang, so a timeout counts as caught. A test that is only slow must not reach it:
// the timeout is timeoutFactor times what the test takes without a mutation, and at least minTestTimeout.
const (
	minTestTimeout = 100 * time.Second
	timeoutFactor  = 5
)

// timeouts has the timeout of each test that has passed without a mutation.
type timeouts map[target]time.Duration

// of returns the timeout of t. The first call for a test runs it without a mutation.
func (known timeouts) of(ctx context.Context, root string, t target) (time.Duration, error) {
	if known[t] == 0 {
		start := time.Now()
		if _, err := goCommand(ctx, root, "test", "-vet=off", "-count=1", "-run", t.pattern(), t.dir); err != nil {
			return 0, fmt.Errorf("%s fails without the mutation, too: %w", t, err)
		}
		known[t] = max(minTestTimeout, timeoutFactor*time.Since(start))
	}
	return known[t], nil
}

// catch runs the test with the mutation. It returns the failure, or "" if the test passed.
func (t target) catch(ctx context.Context, root, overlay, dir string, known timeouts) (string, error) {
	timeout, err := known.of(ctx, root, t)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(dir, "mutated.test")
	if _, err := goCommand(ctx, root, "test", "-vet=off", "-overlay", overlay, "-c", "-o", binary, t.dir); err != nil {
		return "", fmt.Errorf("the mutated program does not compile: %w", err)
	}
	c := exec.CommandContext(ctx, binary, "-test.run", t.pattern(), "-test.v", "-test.failfast", "-test.timeout", timeout.String()) //nolint:gosec // built above
	c.Dir = filepath.Join(root, filepath.FromSlash(t.dir))
	c.Env = testEnvironment(c)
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

// testEnvironment returns the environment of c with the slow tests enabled: a skipped test catches nothing.
func testEnvironment(c *exec.Cmd) []string {
	return append(c.Environ(), "TEST_SLOW=1")
}

func (t target) pattern() string { return "^" + t.name + "$" }

// seedOnlyLine matches a line that ends with a seed.
var seedOnlyLine = regexp.MustCompile(`(?i)seed(s from |[ =])\d+$`)

// failure returns the first line of a failed test's output that describes the failure, skipping lines
// that only print the seed.
func failure(out string) string {
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		isTestMessage := strings.Contains(line, "_test.go:") && !seedOnlyLine.MatchString(line)
		if strings.HasPrefix(line, "panic: ") || isTestMessage {
			return line
		}
	}
	return "it failed"
}
