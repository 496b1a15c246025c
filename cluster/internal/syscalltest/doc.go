// Package syscalltest lets tests on Linux observe system calls, such as flushes, whose effect shows only after a
// power failure.
package syscalltest
