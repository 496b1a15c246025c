package servecmd

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// The commands that dev prints must find the binary wherever it is.
func TestShellInvocation(t *testing.T) {
	dir := t.TempDir()
	binary, other := filepath.Join(dir, "treenode"), filepath.Join(dir, "other")
	for _, path := range []string{binary, other} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		found string
		want  []string
	}{
		{binary, nil},
		{other, []string{"export PATH=" + dir + ":$PATH"}}, // another version is installed
		{"", []string{"export PATH=" + dir + ":$PATH"}},
	} {
		setUp, name := shellInvocation(binary, func(string) (string, error) {
			if c.found == "" {
				return "", errors.New("not found")
			}
			return c.found, nil
		})
		if name != "treenode" || !slices.Equal(setUp, c.want) {
			t.Errorf("found at %q: %q, %s", c.found, setUp, name)
		}
	}
}
