package cmdutil

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestJobDetailsOmitArguments(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir)
	for _, name := range []string{"python", "train.py"} {
		if err := os.WriteFile(name, nil, 0o700); err != nil { //nolint:gosec // a program must be executable
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		want string
		args []string
	}{
		{"python train.py", []string{filepath.Join(dir, "python"), "train.py", "--token", "secret"}},
		{"python", []string{"python", "--token=secret", "train.py"}},
		{"python", []string{"python", "https://ann:secret@example.com"}},
		{"python", []string{"python", "."}},
		{"", []string{"TOKEN=secret", "python", "train.py"}},
		{"", []string{"python train.py --token=secret"}},
	} {
		if got := JobDetails(7, c.args); got.Command != c.want || got.PID != 7 {
			t.Errorf("JobDetails(%q) = %+v, want the command %q", c.args, got, c.want)
		}
	}
}

func TestDetailIsValidForTheServer(t *testing.T) {
	for text, want := range map[string]string{"a\xffb": "a?b", strings.Repeat("é", 200): strings.Repeat("é", 127)} {
		if got := detail(text); got != want {
			t.Errorf("detail(%q) = %q, want %q", text, got, want)
		}
	}
}
