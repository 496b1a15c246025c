package autobackup

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/archive"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/disk"
	"github.com/treenode/treenode/cluster/sealedarchive"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

const (
	testCluster  = "1e0edf48-1dc9-4992-ba88-10f4e0e687ac"
	testProvider = "confidential-host"
	testReserve  = 1 << 20
)

// fakeNode has a fixed state.
type fakeNode struct {
	view    *cluster.View
	status  cluster.Status
	readErr error // of a linearizable read
}

func (n *fakeNode) Read(context.Context, cluster.Level, uint64) (*cluster.View, error) {
	return n.view, n.readErr
}
func (n *fakeNode) ReadLocal(context.Context) (*cluster.View, error) { return n.view, nil }
func (n *fakeNode) Status() cluster.Status                           { return n.status }
func (n *fakeNode) ClusterID() string                                { return testCluster }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newNode(t *testing.T) *fakeNode {
	t.Helper()
	view := *fsm.New(nil).View()
	var err error
	view.Tree, _, err = view.Tree.Apply(0, tree.Txn{Ops: []tree.Op{tree.CreateProvider{UUID: tree.UUID{1}, Name: testProvider}}}, nil)
	check(t, err)
	return &fakeNode{view: &view, status: cluster.Status{LeaderID: "n1"}}
}

func newConfig(t *testing.T) Config {
	t.Helper()
	look := func(string) (disk.Space, error) { return disk.Space{Free: 1 << 30, Total: 1 << 30}, nil }
	return Config{
		Disk:   disk.Disk{Dir: filepath.Join(t.TempDir(), "backups"), Reserve: testReserve, ReadSpace: look},
		NodeID: "n1", Logger: hclog.NewNullLogger(),
	}
}

// runFor runs a new Keeper for d of a synctest bubble's time.
func runFor(t *testing.T, c Config, node Node, d time.Duration) *Keeper {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	k := New(c)
	k.Run(ctx, node)
	return k
}

func names(t *testing.T, c Config) []string {
	t.Helper()
	entries, err := os.ReadDir(c.Disk.Dir)
	if !errors.Is(err, os.ErrNotExist) {
		check(t, err)
	}
	var all []string
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

func wantNames(t *testing.T, c Config, want ...string) {
	t.Helper()
	if got := names(t, c); !slices.Equal(got, want) {
		t.Fatalf("got the files %q, want %q", got, want)
	}
}

// parseKeys returns keys that are derived from their one-letter names.
func parseKeys(t *testing.T, names ...string) *atrest.Keys {
	t.Helper()
	var text strings.Builder
	for _, name := range names {
		text.WriteString(name + ":" + base64.StdEncoding.EncodeToString([]byte(name+"0123456789abcdefghijklmnopqrstu")) + "\n")
	}
	keys, err := atrest.Parse([]byte(text.String()))
	check(t, err)
	return keys
}

// A bubble's clock starts on 1 January 2000.
const firstName = "20000101T000000Z-n1-1e0edf48.archive"

func TestScheduleSurvivesRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, node := newConfig(t), newNode(t)
		runFor(t, c, node, 20*time.Minute)
		status := runFor(t, c, node, 20*time.Minute).Status()
		wantNames(t, c, firstName)
		if status.Archives != 1 || status.AgeSeconds == nil || *status.AgeSeconds != 40*60 || status.Error != "" {
			t.Errorf("got %+v, want one archive that is 40 minutes old", status)
		}
		runFor(t, c, node, 90*time.Minute)
		wantNames(t, c, firstName, "20000101T010000Z-n1-1e0edf48.archive", "20000101T020000Z-n1-1e0edf48.archive")
	})
}

func TestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConfig(t)
		check(t, os.Mkdir(c.Disk.Dir, 0o700))
		own := series{dir: c.Disk.Dir, nodeID: c.NodeID, clusterID: testCluster}
		want := []string{
			firstName, "notes.txt",
			"19990101T000000Z-n2-1e0edf48.archive", "19990101T000000Z-n1-00000000.archive", // another node, another cluster
			"20300101T000000Z-n1-1e0edf48.archive", // from a wrong clock
		}
		for _, name := range append(slices.Clone(want[1:]), ".19991231T000000Z-n1-1e0edf48.archive.unfinished-123") {
			check(t, os.WriteFile(filepath.Join(c.Disk.Dir, name), nil, 0o600))
		}
		for hours := 1; hours <= 10*24; hours++ {
			taken := time.Now().UTC().Add(-time.Duration(hours) * time.Hour)
			path := own.path(taken, false)
			check(t, os.WriteFile(path, nil, 0o600))
			// The 24th is the last of the older archives on 31 December. Six more days follow.
			if hours <= 24 || (taken.Hour() == 23 && taken.Day() >= 25) {
				want = append(want, filepath.Base(path))
			}
		}
		k := runFor(t, c, newNode(t), time.Second)
		slices.Sort(want)
		wantNames(t, c, want...)
		if got := k.Status().Archives; got != keepRecent+keepDays {
			t.Errorf("got %d archives, want %d", got, keepRecent+keepDays)
		}
	})
}

func TestLackOfSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, node := newConfig(t), newNode(t)
		runFor(t, c, node, 30*time.Minute)
		freed := time.Now().Add(time.Hour)
		c.Disk.ReadSpace = func(string) (disk.Space, error) {
			if time.Now().Before(freed) {
				return disk.Space{Free: 2*testReserve + 100, Total: 1 << 30}, nil // enough to start an archive
			}
			return disk.Space{Free: 3 * testReserve, Total: 1 << 30}, nil
		}
		if got := runFor(t, c, node, 42*time.Minute).Status(); got.ErrorCode != wire.BackupNoSpace || got.Archives != 1 {
			t.Errorf("got %+v, want one archive and the code %s", got, wire.BackupNoSpace)
		}
		wantNames(t, c, firstName)
		if got := runFor(t, c, node, 30*time.Minute).Status(); got.Error != "" || got.Archives != 2 {
			t.Errorf("got %+v, want two archives and no error", got)
		}
	})
}

func TestMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, node := newConfig(t), newNode(t)
		want := func(k *Keeper, newest, failing float64) {
			t.Helper()
			registry := prometheus.NewRegistry()
			check(t, registry.Register(k))
			families, err := registry.Gather()
			check(t, err)
			got := map[string]float64{}
			for _, f := range families {
				got[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
			}
			wanted := map[string]float64{"treenode_backup_newest_archive_timestamp_seconds": newest, "treenode_backup_failing": failing}
			if !maps.Equal(got, wanted) {
				t.Errorf("got the metrics %v, want %v", got, wanted)
			}
		}
		want(New(c), 0, 0)
		first := float64(time.Now().Unix())
		want(runFor(t, c, node, 30*time.Minute), first, 0)
		c.Disk.ReadSpace = func(string) (disk.Space, error) { return disk.Space{Total: 1 << 30}, nil }
		want(runFor(t, c, node, time.Hour), first, 1)
	})
}

func TestCorruptArchiveIsDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newConfig(t)
		look := c.Disk.ReadSpace
		c.Disk.ReadSpace = func(dir string) (disk.Space, error) { // called before each write
			f, err := os.OpenFile(filepath.Join(dir, names(t, c)[0]), os.O_WRONLY, 0)
			check(t, err)
			_, err = f.WriteAt([]byte("X"), 0)
			check(t, errors.Join(err, f.Close()))
			return look(dir)
		}
		if got := runFor(t, c, newNode(t), time.Second).Status(); got.ErrorCode != wire.BackupFailed || got.AgeSeconds != nil {
			t.Errorf("got %+v, want no archive and the code %s", got, wire.BackupFailed)
		}
		wantNames(t, c)
	})
}

func TestWhichStateIsArchived(t *testing.T) {
	noLeader := func(n *fakeNode) {
		n.readErr = context.DeadlineExceeded
		n.status.LeaderID = ""
	}
	for name, test := range map[string]struct {
		change func(*Config, *fakeNode)
		want   []string
	}{
		"no leader":    {func(_ *Config, n *fakeNode) { noLeader(n) }, []string{"20000101T000000Z-n1-1e0edf48-stale.archive"}},
		"catching up":  {func(_ *Config, n *fakeNode) { n.readErr = context.DeadlineExceeded }, nil},
		"no users yet": {func(c *Config, _ *fakeNode) { c.AwaitAdministrator = true }, nil},
		"no leader and no data": {func(_ *Config, n *fakeNode) {
			noLeader(n)
			n.view = fsm.New(nil).View()
		}, nil},
		"down": {func(_ *Config, n *fakeNode) {
			noLeader(n)
			n.status.State = "down"
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, node := newConfig(t), newNode(t)
				test.change(&c, node)
				runFor(t, c, node, 10*time.Second)
				wantNames(t, c, test.want...)
			})
		})
	}
}

func TestEncryption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, keys := newConfig(t), parseKeys(t, "a")
		c.Keys = atrest.NewRing(keys)
		runFor(t, c, newNode(t), time.Second)
		file, err := os.ReadFile(filepath.Join(c.Disk.Dir, firstName))
		check(t, err)
		if bytes.Contains(file, []byte(testProvider)) || bytes.Contains(file, []byte(testCluster)) {
			t.Error("the archive contains plain text")
		}
		content, view, err := sealedarchive.Read(bytes.NewReader(file), keys)
		check(t, err)
		if content.ClusterID != testCluster || view.Tree.NumProviders() != 1 {
			t.Errorf("got %+v, want one provider of cluster %s", content, testCluster)
		}
		if _, _, err := sealedarchive.Read(bytes.NewReader(file), nil); !errors.As(err, new(*atrest.MissingKeyError)) {
			t.Errorf("without keys: got %v, want a missing key", err)
		}
		for _, length := range []int{20, len(file) - 1} {
			if _, _, err := sealedarchive.Read(bytes.NewReader(file[:length]), keys); !errors.Is(err, archive.ErrCorrupt) {
				t.Errorf("the first %d bytes: got %v, want %v", length, err, archive.ErrCorrupt)
			}
		}

		check(t, c.Keys.Replace(parseKeys(t, "b", "a")))
		if err := c.Keys.Replace(parseKeys(t, "b")); !errors.As(err, new(*atrest.MissingKeyError)) {
			t.Errorf("removing the archive's key: got %v, want a missing key", err)
		}
		c.Keys = atrest.NewRing(parseKeys(t, "b")) // after a restart without the old key
		runFor(t, c, newNode(t), time.Second)
		check(t, c.Keys.Replace(parseKeys(t, "c", "b")))
	})
}

func TestKeyOfEveryArchiveIsRetained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, node := newConfig(t), newNode(t)
		for _, keys := range [][]string{{"a"}, {"b", "a"}, {"c", "b", "a"}} {
			c.Keys = atrest.NewRing(parseKeys(t, keys...))
			runFor(t, c, node, 50*time.Minute) // each run writes one archive
		}
		check(t, c.Keys.Replace(parseKeys(t, "d", "c", "b", "a")))
		for missing, keys := range map[string][]string{"a": {"d", "c", "b"}, "b": {"d", "c", "a"}, "c": {"d", "b", "a"}} {
			if err := c.Keys.Replace(parseKeys(t, keys...)); !errors.As(err, new(*atrest.MissingKeyError)) {
				t.Errorf("removing the key %s: got %v, want a missing key", missing, err)
			}
		}
	})
}
