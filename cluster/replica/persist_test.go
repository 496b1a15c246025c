package replica

import (
	"bytes"
	"errors"
	"testing"
	"time"
)

// Each of four chunks is flushed before the next one starts.
func TestThrottledWriterFlushesChunks(t *testing.T) {
	var to bytes.Buffer
	var flushed []int
	p := &throttledWriter{w: &to, stopped: make(chan struct{}), chunkStart: time.Now(), flush: func() error {
		flushed = append(flushed, to.Len())
		return nil
	}}
	part := make([]byte, persistChunkBytes/4)
	for range 4*4 + 1 {
		if _, err := p.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if len(flushed) != 4 || flushed[3] != 4*persistChunkBytes {
		t.Errorf("flushed at %v", flushed)
	}
	if to.Len() != 17*len(part) {
		t.Errorf("%d bytes were written", to.Len())
	}
}

// A write fails if the node stops or the flush fails.
func TestThrottledWriterErrors(t *testing.T) {
	stopped := make(chan struct{})
	close(stopped)
	var to bytes.Buffer
	p := &throttledWriter{w: &to, stopped: stopped, chunkStart: time.Now().Add(-time.Hour), flush: func() error { return nil }}
	if _, err := p.Write(make([]byte, persistChunkBytes)); !errors.Is(err, ErrClosed) {
		t.Errorf("at the stop: %v", err)
	}
	broken := errors.New("broken")
	p = &throttledWriter{w: &to, stopped: make(chan struct{}), chunkStart: time.Now(), flush: func() error { return broken }}
	if _, err := p.Write(make([]byte, persistChunkBytes)); !errors.Is(err, broken) {
		t.Errorf("with a broken disk: %v", err)
	}
}
