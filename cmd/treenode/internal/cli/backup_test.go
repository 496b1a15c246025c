package cli

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/datacmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

func dirEntries(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestBackup(t *testing.T) {
	n := furnished(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "state.archive")
	out := succeed(t, n, "backup", path)
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("got archive file %v and error %v, want mode 0600", info, err)
	}
	v, err := n.Node.Read(t.Context(), cluster.Stale, 0)
	if err != nil {
		t.Fatal(err)
	}
	digest := cluster.Digest(v.Digest()).String()
	for _, want := range []string{path, digest, "checksums match", "linearizable", "index "} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}

	if errs := fails(t, n, cmdutil.ExitUsage, "backup", path); !strings.Contains(errs, "--force") {
		t.Errorf("got error %q, want it to suggest --force", errs)
	}
	if errs := fails(t, n, cmdutil.ExitUsage, "backup", "--force", dir); !strings.Contains(errs, "not a regular file") {
		t.Errorf("got error %q, want \"not a regular file\"", errs)
	}
	var a datacmd.BackupResult
	if err := json.Unmarshal([]byte(succeed(t, n, "backup", "--force", path, "-o", "json")), &a); err != nil {
		t.Fatal(err)
	}
	// The size may differ from the first, because the timestamp has a variable length.
	if info, err = os.Stat(path); err != nil {
		t.Fatal(err)
	}
	if a.File != path || a.Digest != digest || a.Index == 0 || a.Term != 3 || a.Bytes != info.Size() || a.Providers == 0 {
		t.Errorf("got report %+v, want file %s of %d bytes with digest %s, term 3, an index and providers", a, path, info.Size(), digest)
	}
	if names := dirEntries(t, dir); len(names) != 1 {
		t.Errorf("left over: %q", names)
	}

	for _, format := range session.Formats {
		stream, said, code := run(t, "", "backup", "-", "-o", format, "--endpoint", n.URL)
		if code != cmdutil.ExitOK || !strings.Contains(said, digest) {
			t.Errorf("-o %s: got exit code %d and %q on standard error, want success and the digest", format, code, said)
		}
		out, said, code = run(t, stream, "inspect", "-")
		if code != cmdutil.ExitOK || said != "" {
			t.Errorf("inspect after -o %s: got exit code %d and %q on standard error, want success and no message", format, code, said)
		}
		if !strings.Contains(out, "every invariant holds") || !strings.Contains(out, digest) {
			t.Errorf("inspect after -o %s: got %q, want a valid state with the digest %s", format, out, digest)
		}
	}
}

func TestBackupSparesAFileThatAppearsDuringTheDownload(t *testing.T) {
	n := clienttest.New(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "state.archive")
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if err := os.WriteFile(path, []byte("other"), 0o600); err != nil {
			t.Error(err)
		}
		store.ServeHTTP(w, r)
	})
	fails(t, n, cmdutil.ExitUsage, "backup", path)
	content, err := os.ReadFile(path)
	if names := dirEntries(t, dir); string(content) != "other" || len(names) != 1 {
		t.Errorf("got the files %q, the content %q and the error %v, want only the other file", names, content, err)
	}
}

// An incomplete archive is not kept.
func TestBackupFails(t *testing.T) {
	n := furnished(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "state.archive")
	whole, _, _ := run(t, "", "backup", "-", "--endpoint", n.URL)
	serve := func(body string, cut bool) clienttest.Fault {
		return func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte(body))
			if cut {
				_ = http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			}
		}
	}
	flipped := []byte(whole)
	flipped[len(flipped)/2] ^= 1
	for name, c := range map[string]struct {
		body string
		cut  bool
		code int
		want string
	}{
		"cut off": {whole[:len(whole)-1], true, cmdutil.ExitNotApplied, "was cut off"}, "short": {whole[:len(whole)-1], false, cmdutil.ExitFailure, "is truncated"},
		"flipped": {string(flipped), false, cmdutil.ExitFailure, "damaged"}, "something else": {"{}", false, cmdutil.ExitFailure, "not an archive"},
	} {
		n.Always(serve(c.body, c.cut))
		if errs := fails(t, n, c.code, "backup", path); !strings.Contains(errs, c.want) {
			t.Errorf("%s: got error %q, want %q in it", name, errs, c.want)
		}
		if names := dirEntries(t, dir); len(names) != 0 {
			t.Errorf("%s: left over: %q", name, names)
		}
	}
	n.Always(nil)
	if errs := fails(t, n, cmdutil.ExitUsage, "backup", filepath.Join(dir, "none", "state.archive")); !strings.Contains(errs, "none") {
		t.Errorf("got error %q, want it to name the missing directory", errs)
	}
	if full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0); err == nil {
		defer full.Close()
		code, errs := runTo(t, full, "backup", "-", "--endpoint", n.URL)
		if code != cmdutil.ExitFailure || !strings.Contains(errs, "writing the archive") {
			t.Errorf("a full disk: exit code %d, %s", code, errs)
		}
	}
}

func runTo(t *testing.T, out *os.File, args ...string) (code int, errs string) {
	t.Helper()
	var b strings.Builder
	code = Main(args, strings.NewReader(""), out, &b)
	return code, b.String()
}

func TestInspectArchive(t *testing.T) {
	n := furnished(t)
	path := filepath.Join(t.TempDir(), "state.archive")
	succeed(t, n, "backup", path)
	var a datacmd.ArchiveReport
	inspectJSON(t, cmdutil.ExitOK, &a, path)
	if a.State == nil || a.State.Digest.String() != a.Digest || a.State.Providers != a.Providers || a.State.Violation != "" || a.File != path {
		t.Errorf("got report %+v, want one of %s whose state is valid and has the header's digest and number of providers", a, path)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	write := func(b []byte) string {
		t.Helper()
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	newer := append([]byte(nil), b...)
	newer[len("treenode archive\n")]++
	b[len(b)/2] ^= 8
	for _, c := range []struct {
		content []byte
		args    []string
		code    int
		want    string
	}{
		{b, nil, cmdutil.ExitCorrupt, "damaged"},
		{b[:len(b)/2], nil, cmdutil.ExitCorrupt, "is truncated"},
		{nil, nil, cmdutil.ExitCorrupt, "is truncated"},
		{[]byte("treenode snapshot\n"), nil, cmdutil.ExitCorrupt, "not an archive"},
		{newer, nil, cmdutil.ExitUsage, "version 2"},
		{b, []string{"--entries", "1:2"}, cmdutil.ExitUsage, "archive"},
		{b, []string{"other"}, cmdutil.ExitUsage, "work only on data directories"},
	} {
		out, errs, code := run(t, "", append([]string{"inspect", write(c.content)}, c.args...)...)
		if code != c.code || !strings.Contains(errs, c.want) || out != "" {
			t.Errorf("%d bytes, %q: exit code %d\n%s%s", len(c.content), c.args, code, out, errs)
		}
	}
}
