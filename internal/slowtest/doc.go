// Package slowtest marks the tests that "go test -short" leaves out. CI runs all of them.
package slowtest
