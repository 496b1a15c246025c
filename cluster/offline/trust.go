package offline

import (
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/datadir"
)

// Trusted is the result of TrustDirectory.
type Trusted struct {
	DataDir string `json:"data_dir"`
	RaftID  string `json:"raft_id"`
	// Reason is why the directory had been rejected, or empty if it had not.
	Reason string `json:"reason,omitempty"`
}

// TrustDirectory lets a stopped node vote again with its current data, although its
// directory was copied or rolled back (see package witness). Entries that the
// server had acknowledged and that the directory lacks may be lost to the whole
// cluster. A corrupt directory cannot be trusted.
func TrustDirectory(dir string) (Trusted, error) {
	id, err := datadir.ReadAny(dir)
	if err != nil {
		return Trusted{}, cluster.WrapDirectoryError(err)
	}
	result := Trusted{DataDir: dir, RaftID: id.RaftID()}
	mark, err := datadir.ReadMark(dir)
	switch {
	case err != nil:
		return Trusted{}, fail(cluster.CodeInvalid, err, "data directory %s", dir)
	case mark != nil && (!mark.Forgotten || mark.Aside != ""):
		return Trusted{}, fail(cluster.CodeInvalid, mark.Err(), "data directory %s", dir)
	case mark != nil:
		result.Reason = mark.Reason
	}
	record, err := datadir.ReadStartRecord(dir)
	if err != nil {
		return Trusted{}, fail(cluster.CodeInvalid, err, "data directory %s", dir)
	}
	record.Trusted = true
	err = record.Save(dir)
	if err == nil && mark != nil {
		err = datadir.RemoveMark(dir)
	}
	if err != nil {
		return Trusted{}, fail(cluster.CodeInvalid, err, "data directory %s can't be written", dir)
	}
	return result, nil
}
