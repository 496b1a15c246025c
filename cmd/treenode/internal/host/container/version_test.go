package container

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hostpath"
)

func TestCompareImages(t *testing.T) {
	image := Image{Name: "trainer", Submitted: Version{"a", time.Unix(2, 0), "x"}}
	for own, want := range map[Version]string{
		{}:                          "",
		{"b", time.Unix(2, 0), "x"}: "", // the same image in another kind of store
		{"b", time.Unix(2, 0), "y"}: "differs",
		{"b", time.Unix(3, 0), "y"}: "newer",
		{"b", time.Unix(1, 0), "x"}: "older",
	} {
		got := image.compare(own)
		text := got.Older + got.Warning
		if !strings.Contains(text, want) || (text == "") != (want == "") || (got.Older != "") != (want == "older") {
			t.Errorf("%v: got %+v, want %q", own, got, want)
		}
	}
}

func TestCheckCopy(t *testing.T) {
	dir := hostpath.Resolve(t.TempDir())
	if err := os.Symlink(".", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	for want, cases := range map[bool][]string{
		true:  {"-v D/p:/w", "--volume=D/p/new:/w:ro", "-v D:/w", "-v /:/w", "-v ./a:/w", "-v D/link/p/new:/w", "--mount type=bind,src=D/p/,dst=/w"},
		false: {"", "-v D/p2:D/p", "-v p:/w", "-v D/p", "--mount source=p,target=/w"},
	} {
		for _, options := range cases {
			args := strings.Fields("docker run " + strings.ReplaceAll(options, "D", dir) + " img")
			if err := CheckCopy(args, dir+"/p"); (err != nil) != want {
				t.Errorf("%s: got the error %v, want an error: %v", options, err, want)
			}
		}
	}
}
