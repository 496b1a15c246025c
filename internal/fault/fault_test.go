package fault

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestParsePrefersCode(t *testing.T) {
	for _, c := range []struct {
		code, message string
		want          Code
	}{
		{"", "", ""},
		{"", "disk full: /data", DiskFull},
		{"", "something new", Other},
		{"corrupt", "/srv/disk full/wal is unreadable", Corrupt},
		{"other", "disk full: /data", Other},
	} {
		if got := Parse(c.code, c.message); got != c.want {
			t.Errorf("Parse(%q, %q) = %q, want %q", c.code, c.message, got, c.want)
		}
	}
}

func TestOfConnection(t *testing.T) {
	for _, c := range []struct {
		err  error
		want Code
	}{
		{&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, ConnectionRefused},
		{&net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}, Unreachable},
		{&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}, Unreachable},
		{context.DeadlineExceeded, Unreachable},
		{&net.OpError{Op: "dial", Err: &net.DNSError{IsTimeout: true}}, Unresolved},
		{&net.OpError{Op: "remote error", Err: errors.New("alert")}, CertificateRejected},
		{&tls.CertificateVerificationError{Err: errors.New("expired")}, CertificateRejected},
		{Mark(CertificateRejected, errors.New("revoked")), CertificateRejected},
		{errors.New("node certificate-1 refused"), Other},
	} {
		if got := OfConnection(fmt.Errorf("hello: %w", c.err)); got != c.want {
			t.Errorf("OfConnection(%v) = %q, want %q", c.err, got, c.want)
		}
	}
}

// A stored failure is recognized by these phrases, so a node's messages must still contain them.
func TestNodesKeepReleasedPhrases(t *testing.T) {
	var source strings.Builder
	source.WriteString("no space left on device, disk quota exceeded, read-only file system, address already in use, permission denied, " +
		"panic: fatal error: SIGSEGV: SIGBUS: SIGABRT: ") // from the system and the runtime
	for _, dir := range []string{"cluster", "fsm", "transport/policy"} {
		err := filepath.WalkDir(filepath.Join("..", "..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for n := range ast.Preorder(file) { // a phrase in a comment does not count
				if literal, ok := n.(*ast.BasicLit); ok {
					source.WriteString(literal.Value)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	var phrases []string
	for _, r := range troublePhrases {
		phrases = append(phrases, r.phrases...)
	}
	for _, phrase := range phrases {
		if !strings.Contains(source.String(), phrase) {
			t.Errorf("no message contains %q, by which stored failures are recognized", phrase)
		}
	}
}
