package treetime

import (
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// UTC returns t as a time.Time in UTC.
func UTC(t tree.Time) time.Time { return time.UnixMicro(int64(t)).UTC() }
