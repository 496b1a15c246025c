package servecmd

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// stalledOutput blocks until resume is closed. It then fails with err, if that is set.
type stalledOutput struct {
	text   strings.Builder
	resume chan struct{}
	err    error
}

func (o *stalledOutput) Write(line []byte) (int, error) {
	<-o.resume
	if o.err != nil {
		return 0, o.err
	}
	return o.text.Write(line)
}

func newStalledLog() (*logQueue, *stalledOutput) {
	out := &stalledOutput{resume: make(chan struct{})}
	return &logQueue{out: out, direct: hclog.New(&hclog.LoggerOptions{Output: out})}, out
}

func TestLogQueueDropsAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newStalledLog()
		const kept = 1 + maxQueuedLogBytes/1024 // the first line is being written
		var want strings.Builder
		start := time.Now()
		for i := range kept {
			fmt.Fprintf(io.MultiWriter(q, &want), "%1023d\n", i)
		}
		for range 7 {
			fmt.Fprintln(q, "too much")
		}
		if got := time.Since(start); got != logWriteTimeout {
			t.Errorf("logging blocked for %v, want %v", got, logWriteTimeout)
		}
		time.AfterFunc(logExitTimeout/2, func() { close(out.resume) })
		q.flush()
		rest, inOrder := strings.CutPrefix(out.text.String(), want.String())
		if !inOrder || strings.Count(rest, "\n") != 1 || !strings.HasSuffix(rest, "count=7\n") {
			t.Errorf("queued lines in order: %v, followed by %.200q; want them in order, followed by count=7", inOrder, rest)
		}
	})
}

func TestLogQueueLimitsWaitAtExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newStalledLog()
		defer close(out.resume)
		fmt.Fprintln(q, "stopping")
		start := time.Now()
		q.flush()
		fmt.Fprintln(q, "the command's error")
		if got := time.Since(start); got != logExitTimeout {
			t.Errorf("the exit took %v, want %v", got, logExitTimeout)
		}
	})
}

func TestLogQueueCountsFailedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newStalledLog()
		close(out.resume)
		out.err = syscall.ENOSPC
		fmt.Fprintln(q, "first")
		fmt.Fprintln(q, "second")
		out.err = nil
		fmt.Fprintln(q, "third")
		if got := out.text.String(); !strings.HasPrefix(got, "third\n") || !strings.HasSuffix(got, "count=2\n") {
			t.Errorf("the log is %q, want the third line and count=2", got)
		}
	})
}
