// Package status computes the response to GET /v1/status from one state.
//
// [Build] visits every GPU once, to count it, and describes only those of the first hosts. Its cost
// is therefore linear in the number of GPUs, and the size of its result is limited.
package status
