package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// writeOverlay writes the mutated sources and an overlay file for the go command, and returns that
// file's path.
func writeOverlay(m mutation, root, dir string) (overlay string, err error) {
	replace := map[string]string{}
	for i, e := range m.edits {
		path := filepath.Join(root, filepath.FromSlash(e.file))
		from := path
		if earlier, ok := replace[path]; ok {
			from = earlier
		}
		content, err := os.ReadFile(from)
		if err != nil {
			return "", err
		}
		changed, err := e.apply(m.name, string(content))
		if err != nil {
			return "", err
		}
		to := filepath.Join(dir, fmt.Sprintf("%s-%d.go", m.name, i))
		if err := os.WriteFile(to, []byte(changed), 0o600); err != nil { //nolint:gosec // in the temporary directory, named by the table
			return "", err
		}
		replace[path] = to
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(dir, m.name+".json")
	return overlay, os.WriteFile(overlay, b, 0o600)
}

// compile compiles the packages that a mutation changes.
func compile(ctx context.Context, m mutation, root, overlay string) error {
	args := []string{"build", "-o", os.DevNull, "-overlay", overlay}
	for _, e := range m.edits {
		args = append(args, "./"+filepath.Dir(e.file))
	}
	if _, err := goCommand(ctx, root, args...); err != nil {
		return fmt.Errorf("%s does not compile: %w", m.name, err)
	}
	return nil
}

// goCommand runs the go command and returns its stdout. The error includes its stderr.
func goCommand(ctx context.Context, dir string, args ...string) (string, error) {
	c := exec.CommandContext(ctx, "go", args...) //nolint:gosec // arguments of this program's own
	c.Dir = dir
	c.Env = testEnvironment(c)
	var stderr strings.Builder
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		return string(out), fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return string(out), nil
}

// repository returns the main module's directory.
func repository(ctx context.Context) (string, error) {
	out, err := goCommand(ctx, ".", "list", "-m", "-f", "{{.Dir}}", modulePath)
	return strings.TrimSpace(out), err
}

const modulePath = "github.com/treenode/treenode"
