package cmdutil

import (
	"os"
	"strings"
	"testing"
)

func TestJobDetailsOmitArguments(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("train.py", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"python train.py":        {"/opt/venv/bin/python", "train.py", "--token", "secret"},
		"python":                 {"python", "--token=secret", "train.py"},
		"curl":                   {"curl", "https://ann:secret@example.com"},
		"ls":                     {"ls", "."},
		"a?b":                    {"a\xffb"},
		strings.Repeat("é", 127): {strings.Repeat("é", 200)},
	} {
		if got := JobDetails(7, args); got.Command != want || got.PID != 7 {
			t.Errorf("JobDetails(%q) = %+v, want the command %q", args, got, want)
		}
	}
}
