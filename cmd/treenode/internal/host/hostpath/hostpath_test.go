package hostpath

import (
	"os"
	"path/filepath"
	"testing"
)

func TestResolve(t *testing.T) {
	target, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/":                    "/",
		link:                   target,
		link + "/missing/file": target + "/missing/file",
		link + "/missing/":     target + "/missing",
	} {
		if got := Resolve(path); got != want {
			t.Errorf("Resolve(%q) = %q, want %q", path, got, want)
		}
	}
}

func TestIsWithin(t *testing.T) {
	for _, c := range []struct {
		path, dir string
		want      bool
	}{
		{"/data", "/data/", true},
		{"/data/set", "/data", true},
		{"/data", "/", true},
		{"/database", "/data", false},
		{"/data/../etc", "/data", false},
		{"/", "/data", false},
		{"data", "/data", false},
	} {
		if got := IsWithin(c.path, c.dir); got != c.want {
			t.Errorf("IsWithin(%q, %q) = %v, want %v", c.path, c.dir, got, c.want)
		}
	}
}
