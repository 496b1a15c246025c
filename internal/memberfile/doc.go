// Package memberfile stores the addresses that a client has learned, for the next process with the same endpoints.
//
// The file is a cache without secrets. One that is missing, corrupt or unreadable counts as empty, and a failure to
// write it is ignored, because the configured endpoints remain. Its name depends on those endpoints, so it never
// applies to a login that has changed, even if an earlier release has changed it.
package memberfile
