package memberfile

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestReadOnlyFileIsMarkedWhenItsClusterIsLeft(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can write to any directory")
	}
	dir := t.TempDir()
	t.Setenv("TMPDIR", t.TempDir())
	path := filepath.Join(dir, "members.json")
	save := func(s State) {
		var w Writer
		w.Save(path, s)
		w.Wait(time.Minute)
	}
	save(State{Cluster: "one", Members: []string{"https://a"}})
	if err := os.Chmod(dir, 0o500); err != nil { //nolint:gosec // a directory
		t.Fatal(err)
	}
	defer os.Chmod(dir, 0o700) //nolint:errcheck,gosec // only for the cleanup
	if save(State{Cluster: "one", Members: []string{"https://b"}}); IsOutdated(path, "one") {
		t.Error("got a mark after a change of members, want none")
	}
	if save(State{}); !IsOutdated(path, "one") {
		t.Error("got no mark after the cluster was discarded, want one")
	}
}
