package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"
)

const (
	// unexplainedWithoutDelay is how many consecutive exits without a recorded
	// cause, such as a power loss or a kill, are followed by an immediate restart.
	unexplainedWithoutDelay = 5
	// maxBackoffFactor is the longest restart delay, as a multiple of the first.
	// maxUnexplainedBackoffFactor is the same for exits without a recorded cause.
	maxBackoffFactor            = 30
	maxUnexplainedBackoffFactor = 5
)

// Starts is the content of starts.json: the outcome of recent starts on this
// directory. It lets a node in a crash loop back off even if another process
// restarts it. It is advisory; if it cannot be read or written, no failures are
// assumed.
type Starts struct {
	Format int `json:"format"`
	// Failures counts consecutive failures. Cause and At describe the last one.
	Failures int       `json:"failures"`
	Cause    string    `json:"cause,omitempty"`
	At       time.Time `json:"at"`
	// Explained means that the last failure recorded its cause.
	Explained bool `json:"explained,omitempty"`
	// Running means that a process has opened the directory and has not yet run
	// long enough to count as stable.
	Running bool   `json:"running,omitempty"`
	Sum     string `json:"sum"`
}

func (s *Starts) envelopeFields() (*int, int, *string) { return &s.Format, 1, &s.Sum }

// ReadStarts reads starts.json. It returns the zero value if the file is missing,
// and an error if it is corrupt.
func ReadStarts(dir string) (Starts, error) {
	var s Starts
	err := load(filepath.Join(dir, StartsFile), &s)
	if errors.Is(err, fs.ErrNotExist) {
		return Starts{}, nil
	}
	if err != nil {
		return Starts{}, err
	}
	return s, nil
}

// Save replaces the file.
func (s Starts) Save(dir string) error { return save(filepath.Join(dir, StartsFile), &s) }

// Fail records a failure.
func (s *Starts) Fail(cause string, explained bool, now time.Time) {
	s.Failures++
	s.Cause = cause
	s.At = now.UTC()
	s.Explained = explained
}

// Pause returns how long to wait after the last failure. The delay doubles from
// first up to a limit.
func (s *Starts) Pause(first time.Duration) time.Duration {
	free, factor := 1, maxBackoffFactor
	if !s.Explained {
		free, factor = unexplainedWithoutDelay, maxUnexplainedBackoffFactor
	}
	pause, longest := first, time.Duration(factor)*first
	if s.Failures <= free {
		return 0
	}
	for range s.Failures - free - 1 {
		if pause *= 2; pause >= longest {
			return longest
		}
	}
	return pause
}
