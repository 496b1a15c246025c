package replica

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/memlimit"
)

// The cached entries take at most maxLogCacheBytes, and one of logCacheMemoryParts of the node's memory.
const (
	maxLogCacheBytes    = 32 << 20
	logCacheMemoryParts = 64
)

// logCache keeps the newest entries of a log in memory. It replaces raft.LogCache, which only counts entries, and
// keeps the pointers that it is given. On a leader each points into a future, and so keeps an old state alive.
type logCache struct {
	raft.LogStore
	maxBytes int

	mu    sync.RWMutex
	logs  []raft.Log // consecutive
	bytes int
}

func newLogCache(store raft.LogStore) *logCache {
	return &logCache{LogStore: store, maxBytes: maxLogCacheBytes}
}

// GetLog implements raft.LogStore.
func (c *logCache) GetLog(index uint64, log *raft.Log) error {
	c.mu.RLock()
	cached := len(c.logs) > 0 && index >= c.logs[0].Index && index <= c.logs[len(c.logs)-1].Index
	if cached {
		*log = c.logs[index-c.logs[0].Index]
	}
	c.mu.RUnlock()
	if cached {
		return nil
	}
	return c.LogStore.GetLog(index, log)
}

// StoreLog implements raft.LogStore.
func (c *logCache) StoreLog(log *raft.Log) error { return c.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (c *logCache) StoreLogs(logs []*raft.Log) error {
	if err := c.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		if len(c.logs) > 0 && c.logs[len(c.logs)-1].Index+1 != l.Index {
			c.logs, c.bytes = nil, 0
		}
		c.logs = append(c.logs, *l)
		c.bytes += len(l.Data)
	}
	maxBytes := memlimit.Share(logCacheMemoryParts, c.maxBytes)
	for len(c.logs) > logCacheEntries || c.bytes > maxBytes {
		c.bytes -= len(c.logs[0].Data)
		c.logs[0] = raft.Log{} // release the data: the backing array may live on
		c.logs = c.logs[1:]
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (c *logCache) DeleteRange(first, last uint64) error {
	c.mu.Lock()
	c.logs, c.bytes = nil, 0
	c.mu.Unlock()
	return c.LogStore.DeleteRange(first, last)
}
