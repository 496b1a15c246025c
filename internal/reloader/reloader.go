package reloader

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// mismatchPolls is the number of polls for which interdependent files may be invalid without a failure.
const mismatchPolls = 5

// maxAbsence is how long a file that grants access may be missing, as while a tool replaces it.
const maxAbsence = 10 * time.Second

// ErrDeleted is wrapped by the failure of a Reloader that has called Revoke.
var ErrDeleted = errors.New("the file has been missing for ten seconds, so it lets nobody in any more")

// Version is the state of the files at one poll.
type Version struct {
	// Content is equal for two versions only if they have the same effect.
	Content []byte
	// Apply parses the content and puts it into use. If it fails, it changes nothing.
	Apply func() error
}

// Reloader reloads one file, or several that belong together. Set its fields before the first poll. Its methods
// are safe for concurrent use, and the calls of its functions never overlap.
type Reloader struct {
	// Name identifies the files in metrics and in the node's status.
	Name string
	// Read returns the current version. Its errors, and those of Apply, must name the file and quote no secret.
	Read func() (Version, error)
	// Report, if not nil, gets the results of each Poll.
	Report func(reloaded bool, err error)
	// Interdependent is set for files that must match but are replaced one at a time, such as a certificate and
	// its key. A failure then counts only once it has lasted for a few polls.
	Interdependent bool
	// AccessFile, if not empty, is the path of the one of the files that lets clients in. Once it has been missing
	// for ten seconds, Revoke is called, and must act as if the file were empty.
	AccessFile string
	Revoke     func() error

	failure atomic.Pointer[error]
	watched atomic.Bool

	mu                    sync.Mutex
	applied, seen, failed digest
	unchangedPolls        int       // consecutive polls that have read seen again
	missingSince          time.Time // zero while AccessFile exists
	revoked               bool      // Revoke was called after the last Apply
}

// digest identifies a version, or an error from reading it, without keeping any secret in memory.
type digest [sha256.Size]byte

// Load applies the files for the first time.
func (r *Reloader) Load() error {
	v, err := r.Read()
	if err != nil {
		return err
	}
	r.applied = sha256.Sum256(v.Content)
	return v.Apply()
}

// Poll reads the files, and reports whether it has applied a change. It returns an error only for a new failure.
// If force is set, it does not wait for another poll to confirm a change or a failure.
func (r *Reloader) Poll(force bool) (reloaded bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reloaded, err = r.poll(force)
	if r.Report != nil {
		r.Report(reloaded, err)
	}
	return reloaded, err
}

func (r *Reloader) poll(force bool) (bool, error) {
	v, err := r.Read()
	if r.isDeleted() {
		err = r.revoke()
	}
	if err != nil {
		v.Content = []byte(err.Error())
	}
	current := digest(sha256.Sum256(v.Content))
	r.unchangedPolls++
	if current != r.seen {
		r.seen, r.unchangedPolls = current, 0
	}
	if !force && r.unchangedPolls == 0 {
		return false, nil
	}
	changed := current != r.applied || r.revoked
	if err == nil && changed {
		err = v.Apply()
	}
	if err == nil {
		r.applied, r.revoked = current, false
		r.failure.Store(nil)
		return changed, nil
	}
	if r.Interdependent && !force && r.unchangedPolls < mismatchPolls {
		return false, nil
	}
	// The error for the same content can vary, for example if it includes the time.
	previous := r.failure.Swap(&err)
	repeated := previous != nil && (current == r.failed || (*previous).Error() == err.Error())
	r.failed = current
	if repeated {
		return false, nil
	}
	return false, err
}

// isDeleted reports whether AccessFile has been missing at every poll for maxAbsence.
func (r *Reloader) isDeleted() bool {
	if r.AccessFile == "" {
		return false
	}
	if _, err := os.Stat(r.AccessFile); !errors.Is(err, fs.ErrNotExist) {
		r.missingSince = time.Time{}
		return false
	}
	if r.missingSince.IsZero() {
		r.missingSince = time.Now()
	}
	return time.Since(r.missingSince) >= maxAbsence
}

// revoke calls Revoke unless that is done, and returns the failure to report.
func (r *Reloader) revoke() error {
	if !r.revoked {
		if err := r.Revoke(); err != nil {
			return err
		}
		r.revoked = true
	}
	return fmt.Errorf("%s: %w", r.AccessFile, ErrDeleted)
}

// Watch polls at the given interval until ctx ends.
func (r *Reloader) Watch(ctx context.Context, interval time.Duration) {
	r.watched.Store(true)
	defer r.watched.Store(false)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			_, _ = r.Poll(false) // Report gets the results
		}
	}
}

// Watched reports whether Watch is running.
func (r *Reloader) Watched() bool { return r.watched.Load() }

// Failure returns why the files are not in use, or nil if they are. It never waits for the disk.
func (r *Reloader) Failure() error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	return nil
}
