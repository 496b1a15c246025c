//go:build !failpoints

package failpoint

// Active reports whether this binary was built with failpoints.
const Active = false

// Reach does nothing.
func Reach(Point) {}
