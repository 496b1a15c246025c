// Package memberfile stores the addresses that a client has learned, for the next process with the same endpoints.
//
// The file is a cache without secrets. One that is missing, corrupt or unreadable counts as empty, and a failure to
// write it is ignored, because the configured endpoints remain. Its name depends on those endpoints, so it never
// applies to a login that has changed.
//
// A machine's agent also publishes its addresses, for the logins on that machine: see [FromAgent].
//
// A job that still runs in one cluster may write the file again after its user has logged in to another at the same endpoints.
package memberfile
