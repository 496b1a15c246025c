package integration

import (
	"bytes"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/internal/slowtest"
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
		t.Errorf("%+v, %v", got, err)
	}
	if err := c.Backup(client.WithConsistency(t.Context(), "none"), &b); err == nil || b.Len() > 0 {
		t.Errorf("%v, %d bytes", err, b.Len())
	}
}

// A node that cannot start a backup is skipped. An interrupted backup is not retried,
// because the writer already has part of it.
func TestBackupInterrupted(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	cluster, c := start(t, 2, client.WithAttemptTimeout(time.Second), client.WithTimeout(20*time.Second))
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
	release := make(chan struct{})
	defer close(release)
	for name, rest := range map[string]func(){
		"cut": func() { panic(http.ErrAbortHandler) }, "silent": func() { <-release },
	} {
		half := func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte("treenode archive"))
			_ = http.NewResponseController(w).Flush()
			rest()
		}
		cluster.nodes[0].failAlways(half)
		cluster.nodes[1].failAlways(half)
		b.Reset()
		err := c.Backup(t.Context(), &b)
		e := wantError(t, err, wire.NotApplied, wire.CodeNotReady)
		if b.String() != "treenode archive" || e.Attempts != 1 {
			t.Errorf("%s: %q, %v", name, b.String(), err)
		}
		cluster.nodes[0].failAlways(nil)
		cluster.nodes[1].failAlways(nil)
	}
	if err := c.Backup(t.Context(), fullDisk{}); !errors.Is(err, errFull) {
		t.Errorf("%v", err)
	}
}

var errFull = errors.New("full")

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errFull }
