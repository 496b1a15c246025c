package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// Level is the content of level.json: the highest format level that the log has
// held, including entries since replaced by a snapshot.
type Level struct {
	Format    int    `json:"format"`
	ClusterID string `json:"cluster_id"`
	Level     int    `json:"level"`
	Sum       string `json:"sum"`
}

func (l *Level) envelopeFields() (*int, int, *string) { return &l.Format, 1, &l.Sum }

// Save replaces the file.
func (l Level) Save(dir string) error { return save(filepath.Join(dir, LevelFile), &l) }

// ReadLevel returns the level recorded for clusterID, or 0 if there is none.
func ReadLevel(dir, clusterID string) (int, error) {
	var l Level
	err := load(filepath.Join(dir, LevelFile), &l)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	if clusterID == "" || l.ClusterID != clusterID {
		return 0, nil
	}
	return l.Level, nil
}
