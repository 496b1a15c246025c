// Package jitter randomizes the client's pauses between retries. A simulation can seed it, which the
// global source of math/rand/v2 does not allow.
package jitter
