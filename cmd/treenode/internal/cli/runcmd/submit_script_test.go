package runcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

// withInput returns a command whose standard input is a file, of which a part has been read.
func withInput(t *testing.T, read, rest string) (*cobra.Command, *os.File) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, []byte(read+rest), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	if _, err := file.Seek(int64(len(read)), io.SeekStart); err != nil {
		t.Fatal(err)
	}
	cmd := &cobra.Command{}
	cmd.SetIn(file)
	return cmd, file
}

func TestPartlyReadFileIsLeftToItsLoop(t *testing.T) {
	cmd, file := withInput(t, "a.csv\n", "b.csv\n")
	if _, err := readScript(cmd); err == nil || !strings.Contains(err.Error(), "partly read") {
		t.Errorf("got the error %v, want one about the partly read file", err)
	}
	if got, _ := io.ReadAll(file); string(got) != "b.csv\n" {
		t.Errorf("got the rest %q, want the second line", got)
	}
	cmd, _ = withInput(t, "a heading\n", "#!/bin/sh\ntrue\n")
	if got, err := readScript(cmd); string(got) != "#!/bin/sh\ntrue\n" {
		t.Errorf("got %q, %v; want the script after the heading", got, err)
	}
}

func TestOnlyAnUnreadFileCountsAsIgnoredInput(t *testing.T) {
	for read, want := range map[string]bool{"": true, "a.csv\n": false} {
		cmd, _ := withInput(t, read, "b.csv\n")
		if got := hasUnreadFile(cmd); got != want {
			t.Errorf("after reading %q: got %v, want %v", read, got, want)
		}
	}
}

func TestFilesBesideAScriptAreKept(t *testing.T) {
	work, source, temporary := t.TempDir(), t.TempDir(), t.TempDir()
	const own = `cd "$(dirname "$0")"`
	for _, c := range []struct {
		script, source, wantDir string
		wantWarnings            int
	}{
		{own, source + "/job.sh", source, 0},
		{own, "", work, 0},
		{own, source + "/missing/job.sh", temporary, 2},
		{"true", source + "/job.sh", temporary, 1},
	} {
		o := &dispatch.Start{ID: "1", Dir: []byte(work), ScriptSource: []byte(c.source), Script: []byte(c.script)}
		f, err := writeScript(o, []string{"TMPDIR=" + temporary})
		if err != nil || !strings.HasPrefix(f.path, c.wantDir+"/") {
			t.Fatalf("%+v: got the path %q and the error %v", c, f.path, err)
		}
		result := filepath.Join(filepath.Dir(f.path), "result")
		if err := os.WriteFile(result, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := f.warning + f.remove(); strings.Count(got, "warning:") != c.wantWarnings {
			t.Errorf("%+v: got the warnings %q", c, got)
		}
		if isRegularFile(f.path) || !isRegularFile(result) {
			t.Errorf("%+v: got the script: %v, and the result: %v; want only the result", c, isRegularFile(f.path), isRegularFile(result))
		}
	}
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func TestScriptIsTakenWholeOrRejected(t *testing.T) {
	longest := strings.Repeat("#", jobscript.MaxBytes)
	for name, c := range map[string]struct{ input, want, wantError string }{
		"at the limit":    {input: longest, want: longest},
		"above the limit": {input: longest + "#", wantError: "more than 1 MiB"},
		"blank":           {input: " \n\t\n"},
		"byte order mark": {input: "\uFEFF#!/bin/sh\n", want: "#!/bin/sh\n"},
		"binary":          {input: "\x00ELF\n", wantError: "no script"},
		"Windows":         {input: "true\r\ntrue\n", wantError: "as on Windows"},
		"appended data":   {input: "exit\n\x00\r\n", want: "exit\n\x00\r\n"},
	} {
		cmd := new(cobra.Command)
		cmd.SetIn(strings.NewReader(c.input))
		got, err := readScript(cmd)
		if string(got) != c.want || (err != nil) != (c.wantError != "") || !strings.Contains(fmt.Sprint(err), c.wantError) {
			t.Errorf("%s: got %d bytes and the error %v, want %d bytes and the error %q", name, len(got), err, len(c.want), c.wantError)
		}
	}
}

func TestScriptFileIsPrivateAndNeverReplacesAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "script")
	if first, second := createScript(path, []byte("secret")), createScript(path, nil); first != nil || !errors.Is(second, os.ErrExist) {
		t.Fatalf("got the errors %v and %v, want only the second call to fail", first, second)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o700 {
		t.Errorf("got the file %v and the error %v, want the mode 0700", info, err)
	}
}
