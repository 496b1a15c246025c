package propose

import "sync/atomic"

// budget limits how much of a resource, usually bytes, is in use at once. Every reservation must be
// released exactly once. It is safe for concurrent use.
type budget struct {
	used  atomic.Int64
	limit int64
}

// reserve reserves bytes, or returns false if that would exceed the limit. Near the limit, two
// concurrent callers may both fail.
func (b *budget) reserve(bytes int) bool {
	if b.used.Add(int64(bytes)) > b.limit {
		b.release(bytes)
		return false
	}
	return true
}

func (b *budget) release(bytes int) { b.used.Add(-int64(bytes)) }
