package integration

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/transport/wire"
)

func TestBackup(t *testing.T) {
	_, c := start(t, 1)
	must(c.CreateProvider(t.Context(), root("host")))(t)
	var b bytes.Buffer
	if err := c.Backup(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	got, err := archive.Verify(&b)
	if err != nil || got.Providers != 1 || got.Consistency != "linearizable" {
		t.Errorf("Verify() = %+v, %v; want a linearizable backup with 1 provider", got, err)
	}
	if err := c.Backup(client.WithConsistency(t.Context(), "none"), &b); err == nil || b.Len() > 0 {
		t.Errorf("%v, %d bytes", err, b.Len())
	}
}

// A node that cannot start a backup is skipped. An interrupted backup is not retried,
// because the writer already has part of it.
func TestBackupInterrupted(t *testing.T) {
	t.Parallel()
	cluster, c := start(t, 2)
	must(c.CreateProvider(t.Context(), root("host")))(t)
	refuse := func(_ http.Handler, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	cluster.nodes[0].fail(refuse)
	cluster.nodes[1].fail(refuse)
	var b bytes.Buffer
	if err := c.Backup(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	if _, err := archive.Verify(&b); err != nil {
		t.Error(err)
	}
	cut := func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(archiveStart))
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	cluster.nodes[0].failAlways(cut)
	cluster.nodes[1].failAlways(cut)
	wantPartialBackup(t, c)
	cluster.nodes[0].failAlways(nil)
	cluster.nodes[1].failAlways(nil)
	if err := c.Backup(t.Context(), fullDisk{}); !errors.Is(err, errFull) {
		t.Errorf("Backup() to a full disk = %v; want %v", err, errFull)
	}
}

var errFull = errors.New("full")

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errFull }

// A transfer that stalls fails after the attempt timeout.
func TestBackupStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalls := roundTripper(func(r *http.Request) (*http.Response, error) {
			body, w := io.Pipe()
			go func() { _, _ = io.WriteString(w, archiveStart) }()
			context.AfterFunc(r.Context(), func() { w.CloseWithError(r.Context().Err()) })
			return &http.Response{StatusCode: http.StatusOK, ContentLength: -1, Body: body}, nil
		})
		c := connect(t, []string{"a:1", "b:1"}, client.WithHTTPClient(&http.Client{Transport: stalls}), client.WithAttemptTimeout(time.Second))
		start := time.Now()
		wantPartialBackup(t, c)
		if took := time.Since(start); took != time.Second {
			t.Errorf("the backup failed after %v, want 1s", took)
		}
	})
}

const archiveStart = "treenode archive"

// wantPartialBackup checks that a backup fails after archiveStart and is not retried.
func wantPartialBackup(t *testing.T, c *client.Client) {
	t.Helper()
	var b bytes.Buffer
	err := c.Backup(t.Context(), &b)
	if e := wantError(t, err, wire.NotApplied, wire.CodeNotReady); b.String() != archiveStart || e.Attempts != 1 {
		t.Errorf("%q after %d attempts: %v", b.String(), e.Attempts, err)
	}
}
