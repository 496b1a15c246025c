// Package load runs clients against the small data set of package check and records every request and
// response.
//
// Guarantees: an operation is recorded as unknown unless the client library reported its outcome. One
// that the library reports as not applied is left out of the history, so it shows up as an unexplained
// change if it took effect after all. The seed determines the requests; their timing depends on the
// machine.
package load
