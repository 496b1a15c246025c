package logstore

import (
	"errors"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"

	"github.com/treenode/treenode/cluster/atrest"
)

// CheckLatestKey returns an *atrest.MissingKeyError if keys lacks the key of the latest entries in the
// EngineWAL store at path. Unlike Open, it works while another process has the store open, because it reads a
// temporary copy of the small metadata file. It returns nil if that can't be read.
func CheckLatestKey(path string, keys *atrest.Keys) error {
	dir, err := newTempDir()
	if err != nil {
		return nil //nolint:nilerr // Open will check the key
	}
	usage := copyUsage(path, dir.Name())
	if err := removeTempDir(dir); err != nil || len(usage) == 0 {
		return err
	}
	return keys.Require(path, usage[len(usage)-1].ref)
}

// copyUsage returns the key usage of a store by way of a copy in dir, or nil. A write during the copy may
// corrupt it.
func copyUsage(path, dir string) keyUsage {
	if copyFile(filepath.Join(path, metadb.FileName), filepath.Join(dir, metadb.FileName)) != nil {
		return nil
	}
	var sealed []byte
	err := catchPanic(func() error {
		var db metadb.BoltMetaDB
		_, err := db.Load(dir)
		if err == nil {
			sealed, err = db.GetStable(usageKey)
		}
		return errors.Join(err, db.Close())
	})
	value, reason := openValue(usageKey, sealed)
	if err != nil || reason != "" {
		return nil
	}
	usage, _ := decodeUsage(value) // nil if it is invalid
	return usage
}
