// Package slowtest marks the tests that "go test -short" leaves out, and those that not every machine
// can run. CI runs all of them.
package slowtest
