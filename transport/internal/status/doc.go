// Package status computes the response to GET /v1/status from one state.
//
// [Build] visits every GPU once, to count it, and describes only those of the first hosts. To count things, it
// visits every provider, dirty thing and cleaner. Its cost is linear in those, and the size of its result is limited.
package status
