// Package sleep waits for a duration unless a context ends first.
package sleep
