package servecmd

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The check finds mistakes at every stage of a start, accepts a port that is in use, and creates nothing.
func TestServeCheck(t *testing.T) {
	inUse, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer inUse.Close()
	for options, want := range map[string]string{
		"listen: " + inUse.Addr().String():    "",
		"scrub_intervall: 2h":                 "unknown option",
		"listen: 127.0.0.1:87780":             "listen",
		"raft_log: wall":                      "raft-log",
		"encryption_key_file: missing.key":    "missing.key",
		"tls_cert: no.crt\ntls_key: no.key":   "no.",
		"join_token_file: missing-join.token": "missing-join.token",
	} {
		dir := t.TempDir()
		config, data := filepath.Join(dir, "treenode.yaml"), filepath.Join(dir, "data")
		if !strings.HasPrefix(options, "listen:") {
			options += "\nlisten: 127.0.0.1:0"
		}
		if err := os.WriteFile(config, []byte(options+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := NewServe()
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs([]string{"--check", "--config", config, "--data-dir", data, "--node-id", "n1", "--peer-listen", "127.0.0.1:0"})
		if err := cmd.ExecuteContext(t.Context()); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, want an error with %q, if that is not empty", options, err, want)
		}
		if _, err := os.Stat(data); err == nil {
			t.Errorf("%q: the data directory was created, want none", options)
		}
	}
}
