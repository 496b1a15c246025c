//go:build !failpoints

package failpoint

// Active reports whether this binary was built with failpoints.
//
// Deprecated: No node uses this.
const Active = false

// Reach does nothing.
func Reach(Point) {}
