package treetime

import (
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// UTC returns t as a time.Time in UTC.
func UTC(t tree.Time) time.Time { return time.UnixMicro(int64(t)).UTC() }

// Optional is like UTC, but returns nil if t is not set.
func Optional(t tree.Time) *time.Time {
	if t == 0 {
		return nil
	}
	return new(UTC(t))
}
