package pyenv

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
}

func TestInstalls(t *testing.T) {
	prefix := t.TempDir()
	write(t, prefix+"/lib/python3.11/site-packages", map[string]string{
		"__editable__.a-1.0.pth":        "/a/src\n",
		"__editable__.b-2.pth":          "import __editable___b_2_finder; __editable___b_2_finder.install()",
		"__editable___b_2_finder.py":    "import sys\nMAPPING: dict[str, str] = {'b': '/b/src', 'b.x': \"/b/ann's\"}\n",
		"c-editable.pth":                "import _c_loader\n",
		"c-1.dist-info/RECORD":          "c-editable.pth,,\n",
		"c-1.dist-info/direct_url.json": `{"dir_info": {"editable": true}, "url": "file:///c%20d"}`,
		"distutils-precedence.pth":      "import os\n",
		"easy-install.pth":              "# comment\n./fixed.egg\n/old/\n",
	})
	want := []Install{
		{Name: "__editable__.a", Dirs: []string{"/a/src"}},
		{Name: "__editable__.b", Modules: map[string]string{"b": "/b/src", "b.x": "/b/ann's"}},
		{Name: "c-editable", Source: "/c d", RunsCode: true},
		{Name: "easy-install", Dirs: []string{"/old"}},
	}
	if got := Installs(prefix); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestPrefixes(t *testing.T) {
	home := t.TempDir()
	write(t, home, map[string]string{"conda/bin/python3": "", "venv/pyvenv.cfg": "include-system-site-packages = false\n"})
	env := []string{"HOME=" + home, "PATH=" + home + "/conda/bin"}
	for program, want := range map[string][]string{
		"/usr/bin/sh":             {home + "/conda", home + "/.local", "/usr/local"},
		home + "/venv/bin/python": {home + "/venv"},
	} {
		if got := Prefixes(env, program); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", program, got, want)
		}
	}
}
