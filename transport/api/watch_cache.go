package api

import (
	"bytes"
	"sync"

	"github.com/treenode/treenode/cluster/feed"
)

const (
	// maxCacheEntries exceeds the usual lag, in log entries, between the first and the last watch that
	// catches up. maxCacheBytes limits the total size. Events larger than maxCacheEntryBytes are not
	// cached.
	maxCacheEntries    = 1 << 13
	maxCacheBytes      = 16 << 20
	maxCacheEntryBytes = 1 << 20
)

type cacheKey struct {
	index  uint64
	format watchFormat
}

// eventCache caches the encoded events of recent log entries for watches that are catching up. When a
// node fails, a thousand watches request the same events from another node at once.
type eventCache struct {
	mu      sync.Mutex
	entries map[cacheKey]*cacheEntry
	order   []cacheKey
	bytes   int
}

type cacheEntry struct {
	once sync.Once
	data []byte
	err  error
	size int // bytes counted in eventCache.bytes
}

// encode returns the encoded events of a log entry for watches with the format f.
func (t *eventCache) encode(f watchFormat, e *feed.Entry) ([]byte, error) {
	entry := &watchEntry{Entry: e}
	if !f.filter.mayMatch(entry) {
		return nil, nil
	}
	return t.get(cacheKey{e.Index, f}, func() ([]byte, error) {
		var b bytes.Buffer
		err := f.encodeEntry(&b, entry)
		return b.Bytes(), err
	})
}

// get returns the cached value for k, calling compute once if there is none.
func (t *eventCache) get(k cacheKey, compute func() ([]byte, error)) ([]byte, error) {
	t.mu.Lock()
	if t.entries == nil {
		t.entries = map[cacheKey]*cacheEntry{}
	}
	entry, known := t.entries[k]
	if !known {
		entry = &cacheEntry{}
		t.entries[k] = entry
		t.order = append(t.order, k)
		t.evict()
	}
	t.mu.Unlock()
	entry.once.Do(func() {
		entry.data, entry.err = compute()
		t.account(k, entry)
	})
	return entry.data, entry.err
}

// account adds the size of a computed entry to the total, or drops the entry if it is too large.
func (t *eventCache) account(k cacheKey, entry *cacheEntry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries[k] != entry {
		return
	}
	if len(entry.data) > maxCacheEntryBytes {
		delete(t.entries, k) // evict removes the key from order later
		return
	}
	entry.size = len(entry.data)
	t.bytes += entry.size
	t.evict()
}

// evict removes the oldest entries until the cache is within its limits.
func (t *eventCache) evict() {
	for len(t.order) > maxCacheEntries || t.bytes > maxCacheBytes {
		if entry := t.entries[t.order[0]]; entry != nil {
			t.bytes -= entry.size
		}
		delete(t.entries, t.order[0])
		t.order = t.order[1:]
	}
}
