// Package abandon lets package lock tell the client that it never repeats a failed Hold or Release. The client then
// releases, in the background, any claim that such a call leaves behind.
package abandon

// Key is the context key that marks such a call. Its value is true.
type Key struct{}
