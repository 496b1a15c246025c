// Package locktest tests package lock against a store. The tests are not in that package, because
// "go mod tidy" would then download the server's modules for each program that imports it.
package locktest
