package placement

import (
	"net/http"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// setCacheHeaders sets Last-Modified and Cache-Control, from microversion 1.15 on.
// If at is zero, it uses the current time.
func (c *call) setCacheHeaders(at tree.Time) {
	if c.version < 15 {
		return
	}
	when := c.now()
	if at != 0 {
		when = time.UnixMicro(int64(at))
	}
	c.w.Header().Set("Last-Modified", when.UTC().Format(http.TimeFormat))
	c.w.Header().Set("Cache-Control", "no-cache")
}
