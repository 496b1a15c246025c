package server

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/datadir"
)

// A join token file is accepted in the encodings that editors produce.
func TestJoinTokenFiles(t *testing.T) {
	token := "tnj-0123456789abcdef-" + strings.Repeat("0", 64)
	path := filepath.Join(t.TempDir(), "token")
	for _, text := range []string{token, token + "\n", "\ufeff" + token + " \r\n", "\xff\xfe" + strings.Join(strings.Split(token, ""), "\x00") + "\x00"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readJoinToken(path); err != nil || got != token {
			t.Errorf("readJoinToken of %q = %q, %v; want %q", text, got, err, token)
		}
	}
}

func TestOnlyANewNodeNeedsItsJoinTokenFile(t *testing.T) {
	identity := func(cluster string, joining bool) func(string) error {
		return datadir.Identity{Format: datadir.FormatPlain, NodeID: "n1", Instance: "12345678", ClusterID: cluster, Joining: joining}.Save
	}
	quarantined := func(dir string) error {
		return errors.Join(identity("c", true)(dir), datadir.Peers{ClusterID: "c", Members: []datadir.Peer{{RaftID: "n1@old"}}}.Save(dir))
	}
	damaged := func(dir string) error {
		return os.WriteFile(filepath.Join(dir, datadir.IdentityFile), []byte("{"), 0o600)
	}
	for name, test := range map[string]struct {
		write func(dir string) error
		want  error
	}{
		"new":           {func(string) error { return nil }, fs.ErrNotExist},
		"started once":  {identity("", false), fs.ErrNotExist},
		"refused":       {identity("c", true), fs.ErrNotExist},
		"member":        {identity("c", false), nil},
		"damaged":       {damaged, nil},
		"being rebuilt": {quarantined, nil},
	} {
		dir := t.TempDir()
		if err := test.write(dir); err != nil {
			t.Fatal(err)
		}
		c := Config{NodeID: "n1", DataDir: dir, Listen: "127.0.0.1:0", PeerListen: "127.0.0.1:0", JoinTokenFile: filepath.Join(dir, "missing")}
		if err := Check(c); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}
