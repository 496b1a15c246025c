package waiter

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

// The next start, part or retry needs a job's files, however long ago the job was submitted.
func TestOldFilesOfAJobAreKept(t *testing.T) {
	for _, state := range []string{"queued", "deferred", "running a part", "just ended"} {
		t.Run(state, func(t *testing.T) {
			s := newTestServer(t)
			o := newOrder(s, 1, 1)
			o.AfterFile, o.ResultsFile, o.ScriptFile = "after", "results", "script"
			o.Environment, o.Job.Shell = &Environment{File: "environment"}, &order.ShellScript{File: "shell"}
			o.Job.Copy = &projectcopy.Copy{Digest: "archive"}
			needed := []string{"after", "archive", "environment", "results", "script", "shell"}
			for _, name := range append(needed, "unused") {
				path := s.dir.path(filesDir, name)
				writeFile(t, path, "")
				if err := os.Chtimes(path, time.Time{}, time.Now().Add(-2*keepEnded)); err != nil {
					t.Fatal(err)
				}
			}
			o.Started = state == "running a part"
			if state == "deferred" {
				o.Queued = time.Time{}
			}
			if state == "just ended" {
				s.dir.retire(*o)
			} else {
				s.jobs[o.Job.ID] = entryOf(o)
			}
			s.dir.prune(s.filesInUse)
			expectFiles(t, s.dir.path(filesDir), needed...)
		})
	}
}

// namesDisk is a Disk that tracks which files exist, and which would after a power cut. It writes only lists of partial
// orders, which the store reads again.
type namesDisk struct {
	present, durable map[string]bool
	changed          func()
}

func (d *namesDisk) Write(path string, content []byte) error {
	d.present[path] = true
	d.changed()
	if strings.HasSuffix(path, partialSuffix) {
		return OSDisk{}.Write(path, content)
	}
	return nil
}

func (d *namesDisk) Replace(path string, content []byte) error {
	d.durable[path] = true
	return d.Write(path, content)
}

func (d *namesDisk) Remove(path string) error {
	delete(d.present, path)
	d.changed()
	return nil
}

func (d *namesDisk) SyncDir(dir string) error {
	maps.DeleteFunc(d.durable, func(path string, _ bool) bool { return filepath.Dir(path) == dir && !d.present[path] })
	d.changed()
	return nil
}

func (d *namesDisk) SyncAll(string) error {
	d.durable = maps.Clone(d.present)
	return nil
}

// A power cut may keep any of the changes that are not durable. So a list must mark the orders unless all are durable, or
// all are durably gone.
func TestOrdersAreStoredAndWithdrawnAtomicallyAndDurably(t *testing.T) {
	for _, size := range []int{1, 2, maxSyncedOrders, maxSyncedOrders + 1} {
		disk := &namesDisk{present: map[string]bool{}, durable: map[string]bool{}}
		s := newServer(Dir(t.TempDir()), System{Disk: disk})
		var orders []*Order
		var paths []string
		for n := range size {
			orders = append(orders, newOrder(s, n, 1))
			paths = append(paths, s.dir.path(idOf(n)+orderSuffix))
		}
		list := s.dir.path(idOf(0) + partialSuffix)
		count := func() (sure, possible int) {
			for _, path := range paths {
				if disk.present[path] && disk.durable[path] {
					sure++
				}
				if disk.present[path] || disk.durable[path] {
					possible++
				}
			}
			return sure, possible
		}
		disk.changed = func() {
			isMarked := disk.present[list] && disk.durable[list]
			if sure, possible := count(); !isMarked && sure < size && possible > 0 {
				t.Fatalf("a power cut would leave from %d to %d orders of %d, want all or none", sure, possible, size)
			}
		}

		err := s.dir.saveAll(orders, map[string][]byte{"script": nil, "after": nil})
		if sure, _ := count(); err != nil || sure != size || disk.durable[list] {
			t.Errorf("got the error %v, %d durable orders and a list: %v; want %d orders and no list", err, sure, disk.durable[list], size)
		}
		for _, name := range []string{"script", "after"} {
			if !disk.durable[s.dir.path(filesDir, name)] {
				t.Errorf("%d orders: the file %q is not durable, want it to be", size, name)
			}
		}
		s.dir.withdraw(orders, min(size-1, 1))
		if _, possible := count(); possible > 0 {
			t.Errorf("a power cut may bring back %d of %d withdrawn orders, want none", possible, size)
		}
	}
}
