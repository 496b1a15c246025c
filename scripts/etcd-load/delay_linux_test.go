package main

import (
	"context"
	"io"
	"net"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"
)

const testDelay = 100 * time.Millisecond

func TestFlushIsDelayed(t *testing.T) {
	cmd, start := exec.Command("sync", t.TempDir()), time.Now()
	if err := startWithSlowFlushes(cmd, testDelay); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil || time.Since(start) < testDelay {
		t.Errorf("sync returned %v after %v, want success after at least %v", err, time.Since(start), testDelay)
	}
}

func TestDataIsDelayed(t *testing.T) {
	sender, src := net.Pipe()
	dst, receiver := net.Pipe()
	go copyDelayed(dst, src, testDelay)
	start := time.Now()
	io.WriteString(sender, "a")
	io.WriteString(sender, "b")
	sender.Close()
	if got, err := io.ReadAll(receiver); string(got) != "ab" || time.Since(start) < testDelay {
		t.Errorf("received %q, %v after %v; want \"ab\" after at least %v", got, err, time.Since(start), testDelay)
	}
}

func TestCallersAreIndependent(t *testing.T) {
	var started atomic.Int64
	tenth := make(chan struct{})
	result := callAtRandom(t.Context(), 1000, testDelay, func(ctx context.Context) error {
		if started.Add(1) == 10 {
			close(tenth)
		}
		select {
		case <-tenth:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if n := len(result.latencies); n < 70 || n > 130 || result.errors > 0 {
		t.Errorf("%d calls succeeded and %d failed, want about 100 and 0", n, result.errors)
	}
}
