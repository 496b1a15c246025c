package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft-wal/metadb"
)

// The library trusts its list of free pages. With a corrupt one, every write panics, or overwrites a page that is in use.
func TestCorruptFreelistIsDetected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	s, err := openSmallWAL(path, Options{})
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, s)
	intact, err := os.ReadFile(filepath.Join(path, metadb.FileName))
	if err != nil {
		t.Fatal(err)
	}
	if err := inspectFile(bytes.NewReader(intact), path, walBuckets); err != nil {
		t.Fatalf("the intact file: got %v, want nil", err)
	}
	m, err := inspectMetas(bytes.NewReader(intact), path)
	if err != nil {
		t.Fatal(err)
	}
	for name, corrupt := range map[string]func(page []byte){
		"wrong label":         func(page []byte) { page[1] ^= 0x10 },
		"wrong type":          func(page []byte) { binary.NativeEndian.PutUint16(page[8:], pageLeaf) },
		"too many elements":   func(page []byte) { binary.NativeEndian.PutUint16(page[10:], 1000) },
		"page in use":         func(page []byte) { binary.NativeEndian.PutUint64(page[pageHeaderLen:], m.root) },
		"page beyond the end": func(page []byte) { binary.NativeEndian.PutUint64(page[pageHeaderLen:], m.pagesEnd) },
	} {
		file := bytes.Clone(intact)
		corrupt(file[m.freelist*m.pageSize:])
		if err := inspectFile(bytes.NewReader(file), path, walBuckets); !errors.As(err, new(*CorruptError)) {
			t.Errorf("%s: got %v, want a *CorruptError", name, err)
		}
	}
}
