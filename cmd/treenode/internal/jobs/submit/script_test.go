package submit

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// writeLargeScript returns the path of a file that has the given start, and then a comment.
func writeLargeScript(t *testing.T, start string, size int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "job.sh")
	if err := os.WriteFile(path, append([]byte(start), bytes.Repeat([]byte("#"), size-len(start))...), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLargeShellScriptIsStoredOrRefused(t *testing.T) {
	const limit, shell = jobscript.MaxStoredBytes, "#!/bin/sh\n"
	for name, c := range map[string]struct {
		start                          string
		size                           int
		overrides, isStored, isRefused bool
	}{
		"at the limit":     {start: shell, size: limit, isStored: true},
		"over the limit":   {start: shell, size: limit + 1, isRefused: true},
		"overridden":       {start: shell, size: limit + 1, overrides: true},
		"an installer":     {start: shell + "exit\n\x00", size: limit + 1},
		"another language": {start: "#!/usr/bin/env python3\n", size: limit + 1},
	} {
		path, o := writeLargeScript(t, c.start, c.size), new(waiter.Order)
		o.Job = order.Job{ID: "0000000a", Dir: []byte(filepath.Dir(path)), Args: [][]byte{[]byte(path)}}
		o.NoScriptChecks = c.overrides
		b := newRetryOf(o, wire.Job{}).Batch
		b.Add(o, "log")
		if err := b.CheckScriptSizes(); (err != nil) != c.isRefused || (o.Job.Shell != nil) != c.isStored {
			t.Errorf("%s: got the refusal %v and the script %v, want refused: %t, stored: %t", name, err, o.Job.Shell, c.isRefused, c.isStored)
		}
	}
}

func TestRetryRefusesAScriptThatHasGrownTooLarge(t *testing.T) {
	for size, want := range map[int]bool{jobscript.MaxStoredBytes: false, jobscript.MaxStoredBytes + 1: true} {
		o := new(waiter.Order)
		r := newRetryOf(o, wire.Job{})
		r.Script = PresentScript
		o.Job.Shell = &order.ShellScript{Path: []byte(writeLargeScript(t, "true\n", size)), File: r.AddFile([]byte("false\n"))}
		if err := r.chooseScripts(t.Context()); errors.As(err, new(UsageError)) != want {
			t.Errorf("%d bytes: got the error %v, want a refusal: %t", size, err, want)
		}
	}
}

func TestOnlyTheFirstLargeScriptIsChecked(t *testing.T) {
	const line = "export CUDA_VISIBLE_DEVICES=0\n"
	large, small := writeLargeScript(t, line, jobscript.MaxStoredBytes), writeLargeScript(t, line, 100)
	b := NewBatch(Caller{})
	for i, c := range []struct {
		path string
		want int
	}{{small, 1}, {large, 1}, {large, 0}, {small, 1}} {
		o := new(waiter.Order)
		o.Job.Args = [][]byte{[]byte("bash"), []byte(c.path)}
		if got := b.CheckScripts(o).Selections; len(got) != c.want {
			t.Errorf("job %d: got the selections %v, want %d", i, got, c.want)
		}
	}
}
