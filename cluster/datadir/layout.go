package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/internal/fault"
)

// Names of the files in a data directory.
const (
	IdentityFile     = "node.json"
	PeersFile        = "peers.json"
	StartsFile       = "starts.json"
	LevelFile        = "level.json"
	StartRecordFile  = "seat.json"
	PeerReportsFile  = "heard.json"
	RecentEventsFile = "lately.json"
	MarkFile         = "damage.json"
	DivergedFile     = "diverged.json"
	BoltFile         = "raft.db"  // the log, with EngineBolt
	WALDir           = "raft-wal" // the log, with EngineWAL
	SnapshotDir      = "snapshots"
)

// serverFiles are the files that are moved away when a server is replaced. Other
// files in the directory stay.
var serverFiles = []string{BoltFile, WALDir, SnapshotDir, StartRecordFile, IdentityFile + ".new", IdentityFile}

// LogAt returns the path and engine of the log in dir, or of the log to be created
// there. An empty engine selects the existing log's, or EngineWAL for a new log.
func LogAt(dir string, engine logstore.Engine) (string, logstore.Engine, error) {
	for _, existing := range []struct {
		engine logstore.Engine
		name   string
	}{{logstore.EngineBolt, BoltFile}, {logstore.EngineWAL, WALDir}} {
		path := filepath.Join(dir, existing.name)
		switch _, err := os.Lstat(path); {
		case err == nil && engine != "" && engine != existing.engine:
			return "", "", fail(nil, "%s is a Raft log of type %s, but raft-log is set to %s; a log cannot be converted, so keep its type, or let the node rejoin: %s", path, existing.engine, engine, fault.RebuildAdvice)
		case err == nil:
			return path, existing.engine, nil
		case !errors.Is(err, fs.ErrNotExist):
			return "", "", fail(err, "data directory %s", dir)
		}
	}
	if engine == logstore.EngineBolt {
		return filepath.Join(dir, BoltFile), engine, nil
	}
	return filepath.Join(dir, WALDir), logstore.EngineWAL, nil
}
