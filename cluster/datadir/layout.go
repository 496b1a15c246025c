package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/treenode/treenode/cluster/logstore"
)

// What a data directory holds.
const (
	IdentityFile = "node.json"
	PeersFile    = "peers.json"
	StartsFile   = "starts.json"
	LevelFile    = "level.json"
	SeatFile     = "seat.json"
	HeardFile    = "heard.json"
	LatelyFile   = "lately.json"
	MarkFile     = "damage.json"
	DivergedFile = "diverged.json"
	BoltFile     = "raft.db"  // the log, of EngineBolt
	WALDir       = "raft-wal" // the log, of EngineWAL
	SnapshotDir  = "snapshots"
)

// ofServer are the files of a server, which go with it when another one takes its
// place. Others in the directory stay.
var ofServer = []string{BoltFile, WALDir, SnapshotDir, SeatFile, IdentityFile + ".new", IdentityFile}

// LogAt finds the log of a data directory, or where a new one is to be. An empty
// engine is the one that the directory has, and EngineWAL in a new one.
func LogAt(dir string, engine logstore.Engine) (string, logstore.Engine, error) {
	for _, kept := range []struct {
		engine logstore.Engine
		name   string
	}{{logstore.EngineBolt, BoltFile}, {logstore.EngineWAL, WALDir}} {
		path := filepath.Join(dir, kept.name)
		switch _, err := os.Lstat(path); {
		case err == nil && engine != "" && engine != kept.engine:
			return "", "", fail(nil, "%s is a log of kind %s, not %s; a log is not converted: let the node join with a new data directory", path, kept.engine, engine)
		case err == nil:
			return path, kept.engine, nil
		case !errors.Is(err, fs.ErrNotExist):
			return "", "", fail(err, "data directory %s", dir)
		}
	}
	if engine == logstore.EngineBolt {
		return filepath.Join(dir, BoltFile), engine, nil
	}
	return filepath.Join(dir, WALDir), logstore.EngineWAL, nil
}
