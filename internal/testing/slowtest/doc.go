// Package slowtest marks the tests that a plain "go test" leaves out, and those that not every machine
// can run. CI runs all of them.
package slowtest
