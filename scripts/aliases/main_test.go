package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestAliasesAreCurrent(t *testing.T) {
	want, err := generate("../../transport/wire")
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile("../../client/wire_aliases.go")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("client/wire_aliases.go differs from transport/wire: run go generate ./client")
	}
}

func TestAliasesKeepAllComments(t *testing.T) {
	const source = `package wire

// Error is a failure.
type Error struct {
	State
	// Cause is the reason.
	Cause *Error "tag"
	Min, Max int // in bytes
	hidden bool
}

// Why explains it.
func (e *Error) Why() string { return "" }

// ErrorBody is not for users.
type ErrorBody struct{}

// Limits.
const (
	// MaxA limits A.
	MaxA = 1
	MaxB = 2 // of B
	HeaderC = "C"
)
`
	const want = header + `
// WireError is a failure.
//
// Fields:
//
//	State
//
//	// Cause is the reason.
//	Cause *WireError
//	Min, Max int // in bytes
//
// Methods:
//
//	// Why explains it.
//	Why() string
type WireError = wire.Error

// Limits.
const (
	// MaxA limits A.
	MaxA = wire.MaxA
	MaxB = wire.MaxB // of B
)
`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "wire.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := generate(dir); err != nil || string(got) != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
}
