package joblog

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/transport/wire"
)

func newPart(t *testing.T, text string) *part {
	t.Helper()
	p := &part{path: filepath.Join(t.TempDir(), "log")}
	if err := os.WriteFile(p.path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestTailCountsLinesAcrossBlocksAndFiles(t *testing.T) {
	long := strings.Repeat("x", blockBytes-1) + "\n"
	for i, c := range []struct {
		first, second string
		lines         int
		want          string
	}{
		{"a\nb\n", "c\nd\n", 0, ""},
		{"a\nb\n", "c\nd", 1, "d"},
		{"a\nb\n", "c\nd\n", 2, "c\nd\n"},
		{"a\nb\n", "c\nd\n", 3, "b\nc\nd\n"},
		{"a\nb\n", "c\nd\n", 5, "a\nb\nc\nd\n"},
		{"a\nb\n", "", 1, "b\n"},
		{"a\n", "1%\r2%\r\r3%\r\n", 2, "2%\r\r3%\r\n"},
		{"a\n", "b\n" + long + long, 2, long + long},
		{"a\n", "b\nc" + long, 1, "c" + long},
	} {
		var out strings.Builder
		r := Reader{Out: &out, Tail: &c.lines, parts: []*part{newPart(t, c.first), newPart(t, c.second)}}
		err := errors.Join(r.Print(t.Context(), new(wire.Job)), r.Print(t.Context(), new(wire.Job)))
		if got := out.String(); err != nil || got != c.want {
			t.Errorf("case %d: got %.20q (%d bytes) and the error %v, want %.20q (%d bytes)", i, got, len(got), err, c.want, len(c.want))
		}
	}
}

func TestFollowedLogShowsEachLineOnce(t *testing.T) {
	const id = "0000000a"
	submitted, started := dispatch.SubmittedMarker(id)+"desk\n", dispatch.StartedMarker(id)+"box\n"
	for name, c := range map[string]struct{ onDesk, onBox, want string }{
		"separate files":      {submitted, started, submitted + started},
		"the job continues":   {submitted, submitted + started, submitted + started},
		"the first is whole":  {submitted + started, "unrelated\n", submitted + started},
		"the first is edited": {"other\n", submitted + started, "other\n" + submitted + started},
	} {
		var out strings.Builder
		r := Reader{Out: &out, IsHere: func(string) bool { return true }, Progress: func(string) func() { return func() {} }}
		j := &wire.Job{ID: id, Host: "desk", Log: newPart(t, c.onDesk).path}
		err := r.Print(t.Context(), j)
		j.Machine, j.Log = "box", newPart(t, c.onBox).path // another path stands for another machine's disk
		err = errors.Join(err, r.Print(t.Context(), j), r.Print(t.Context(), j))
		if err != nil || out.String() != c.want {
			t.Errorf("%s: got %q and the error %v, want %q", name, &out, err, c.want)
		}
	}
}

func TestLogLongerThanAChunkIsPrintedWhole(t *testing.T) {
	want := strings.Repeat("x", maxChunkBytes) + "end"
	var out strings.Builder
	if err := newPart(t, want).print(&out, "0000000a"); err != nil || out.String() != want {
		t.Errorf("got %d bytes and the error %v, want the %d bytes of the log", out.Len(), err, len(want))
	}
}
