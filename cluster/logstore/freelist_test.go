package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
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
		"size that overflows": func(page []byte) {
			binary.NativeEndian.PutUint16(page[10:], math.MaxUint16)
			binary.NativeEndian.PutUint64(page[pageHeaderLen:], 1<<61)
		},
	} {
		file := bytes.Clone(intact)
		corrupt(file[m.freelist*m.pageSize:])
		if err := inspectFile(bytes.NewReader(file), path, walBuckets); !errors.As(err, new(*CorruptError)) {
			t.Errorf("%s: got %v, want a *CorruptError", name, err)
		}
	}
}

// The library stores a list of 65,535 or more free pages in another layout.
func TestLongFreelistIsAccepted(t *testing.T) {
	const pageSize = 1024
	path := filepath.Join(t.TempDir(), "log")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: pageSize, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	put := func(bucketName string, pages int) {
		t.Helper()
		err := db.Update(func(tx *bbolt.Tx) error {
			bucket, err := tx.CreateBucketIfNotExists([]byte(bucketName))
			if err != nil {
				return err
			}
			return bucket.Put(indexKey(1), make([]byte, pages*pageSize))
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	put(bucketNameStable, 100) // so that the count, if misread as a page number, names a page that is already in the list
	put(bucketNameLogs, math.MaxUint16)
	put(bucketNameLogs, 0)
	stats := db.Stats()
	if free := stats.FreePageN + stats.PendingPageN; free < math.MaxUint16 {
		t.Fatalf("got %d free pages, want at least %d", free, math.MaxUint16)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if err := inspect(path, boltBuckets); err != nil {
		t.Errorf("got %v, want nil", err)
	}
}
