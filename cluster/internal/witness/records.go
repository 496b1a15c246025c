package witness

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// Records durably stores the latest report of each other server. The zero value is
// empty and does not persist anything.
type Records struct {
	// Save durably replaces the stored reports.
	Save func([]Report) error

	mu    sync.Mutex
	known map[string]Report // by Raft ID
	dirty bool              // known has unsaved changes
}

// Load initializes the records from previously saved reports.
func (r *Records) Load(saved []Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known = make(map[string]Report, len(saved))
	for _, c := range saved {
		r.known[c.Server] = c
	}
}

// Of returns the latest report of a server.
func (r *Records) Of(server string) (Report, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, ok := r.known[server]
	return c, ok
}

// Record stores a server's report, or returns a *Forgotten if the report shows a
// rollback. A new start is saved before Record returns; later progress of the log is
// saved by Retain.
func (r *Records) Record(c Report) (*Forgotten, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known, ok := r.known[c.Server]
	if ok && !c.Trusted {
		if rollback := Compare(known, c); rollback != nil {
			return rollback, nil
		}
	}
	if known == c && !r.dirty {
		return nil, nil
	}
	if r.known == nil {
		r.known = map[string]Report{}
	}
	r.known[c.Server], r.dirty = c, true
	if ok && known.sameStart(c) {
		return nil, nil
	}
	err := r.save()
	if err != nil { // restore the old record, so that a retry saves again
		delete(r.known, c.Server)
		if ok {
			r.known[c.Server] = known
		}
	}
	return nil, err
}

// Retain drops servers that are not in members, and saves the records if they have
// changed.
func (r *Records) Retain(members []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := len(r.known)
	maps.DeleteFunc(r.known, func(server string, _ Report) bool { return !slices.Contains(members, server) })
	if !r.dirty && len(r.known) == before {
		return nil
	}
	return r.save()
}

func (r *Records) save() error {
	var err error
	if r.Save != nil {
		err = r.Save(slices.SortedFunc(maps.Values(r.known), func(a, b Report) int { return strings.Compare(a.Server, b.Server) }))
	}
	r.dirty = err != nil
	return err
}
