package main

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const (
	mit = "Permission is hereby granted,\nfree of charge"
	mpl = "Mozilla Public License Version 2.0"
)

// linked writes a module, and returns its package a/b as the only one that is linked.
func linked(t *testing.T, files map[string]string) []goPackage {
	t.Helper()
	dir := t.TempDir()
	tree := fstest.MapFS{"a/b/b.go": {Data: []byte("package b\n")}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	m := &goModule{Path: "example.org/Mod", Version: "v1.0.0", Dir: dir}
	return []goPackage{{Dir: filepath.Join(dir, "a", "b"), GoFiles: []string{"b.go"}, Module: m}}
}

func TestCollectsTextsOfLinkedCode(t *testing.T) {
	c, err := moduleComponent(linked(t, map[string]string{
		"LICENSE":        mpl,
		"NOTICE.txt":     "a notice",
		"license.go":     "package mod",
		"a/LICENSE_list": mit,
		"a/b/b.go":       "/* " + mit + " */\n\npackage b\n",
		"unused/LICENSE": "all rights reserved",
	}))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"LICENSE", "NOTICE.txt", "a/LICENSE_list", "a/b/b.go"}
	if got := slices.Sorted(maps.Keys(c.texts)); !slices.Equal(got, want) {
		t.Errorf("got the texts %q, want %q", got, want)
	}
	entry := "\nexample.org/Mod v1.0.0 (MPL-2.0)\n    https://proxy.golang.org/example.org/!mod/@v/v1.0.0.zip\n"
	if got := format([]component{c}); !strings.Contains(got, entry) {
		t.Errorf("got %s\nwant it to contain %q", got, entry)
	}
}

func TestRejectsModule(t *testing.T) {
	replaced := linked(t, map[string]string{"LICENSE": mpl})
	replaced[0].Module.Replace = &goModule{}
	for _, c := range []struct {
		name     string
		packages []goPackage
		want     error
	}{
		{"only a notice", linked(t, map[string]string{"NOTICE": mit}), errNoLicense},
		{"GPL", linked(t, map[string]string{"COPYING": "GNU GENERAL PUBLIC LICENSE"}), errNotAccepted},
		{"GPL in a directory", linked(t, map[string]string{"LICENSE": mit, "a/LICENSE": "GNU GENERAL PUBLIC LICENSE"}), errNotAccepted},
		{"replaced", replaced, errReplaced},
	} {
		if _, err := moduleComponents(c.packages); !errors.Is(err, c.want) {
			t.Errorf("%s: got the error %v, want %v", c.name, err, c.want)
		}
	}
}

func TestSharedTextAppearsOnce(t *testing.T) {
	texts := map[string]string{"LICENSE": mit}
	got := format([]component{{name: "a v1", texts: texts}, {name: "b v1", texts: texts}})
	if strings.Count(got, mit) != 1 || !strings.Contains(got, "\na v1: LICENSE\nb v1: LICENSE\n") {
		t.Errorf("got %s\nwant the text once, under both names", got)
	}
}

func TestMetadataNamesAcceptedLicenses(t *testing.T) {
	var ids []string
	for _, license := range accepted {
		ids = append(ids, license.id)
	}
	slices.Sort(ids)
	want := strings.Join(slices.Compact(ids), " AND ")
	for _, path := range []string{"../../Dockerfile", "../package/rpm/treenode.spec"} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(text), want) {
			t.Errorf("%s does not name the licences %q", path, want)
		}
	}
}
