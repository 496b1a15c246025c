// Package integration tests package client against the server's handlers.
//
// These tests have a directory of their own because "go mod tidy" downloads the
// test dependencies of every imported package. A program that imports only
// client must not have to download the server's modules.
package integration
