package servecmd

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestMemoryWarning(t *testing.T) {
	var log strings.Builder
	w := &memoryWatcher{limit: 1000, log: hclog.New(&hclog.LoggerOptions{Output: &log})}
	for i, step := range []struct {
		live  int64
		low   bool
		lines int
	}{{550, false, 0}, {551, true, 1}, {540, true, 1}, {900, true, 1}, {490, true, 1}, {560, true, 1}, {490, true, 1}, {490, false, 2}, {540, false, 2}, {560, true, 3}} {
		w.observe(step.live, time.Time{}.Add(time.Duration(i)*warningHold/2))
		low, lines := w.low.Load() != nil, strings.Count(log.String(), "\n")
		if low != step.low || lines != step.lines {
			t.Errorf("at %d bytes: warning %v after %d log lines, want %v after %d", step.live, low, lines, step.low, step.lines)
		}
	}
}

// A node that warns looks for freed memory, at a cost that does not grow with its heap.
func TestCollectionDue(t *testing.T) {
	for _, c := range []struct {
		live        int64
		took, after time.Duration
		want        bool
	}{
		{400, 0, time.Hour, false},
		{600, 0, time.Second, false},
		{600, 0, 5 * time.Second, true},
		{660, 0, time.Second, true},
		{660, time.Second, 9 * time.Second, false},
		{660, time.Second, 10 * time.Second, true},
	} {
		w := &memoryWatcher{limit: 1000, log: hclog.NewNullLogger(), collectionTime: c.took}
		w.observe(c.live, time.Time{})
		if got := w.collectionDue(w.collectedAt.Add(c.after)); got != c.want {
			t.Errorf("at %d bytes, %v after a collection of %v: due = %v, want %v", c.live, c.after, c.took, got, c.want)
		}
	}
}

func TestMemoryLimitIncludesMachine(t *testing.T) {
	for cgroup, want := range map[string]int64{"max": 2 << 20, "9999999": 2 << 20, "4096": 4096} {
		root := fstest.MapFS{
			"proc/meminfo":             {Data: []byte("MemTotal:       2048 kB\nMemFree:        1024 kB\n")},
			"proc/self/cgroup":         {Data: []byte("0::/\n")},
			"sys/fs/cgroup/memory.max": {Data: []byte(cgroup)},
		}
		if got := memoryLimit(root); got != want {
			t.Errorf("with memory.max %s, the limit is %d, want %d", cgroup, got, want)
		}
	}
}

func TestWarningFollowsChangedLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": {Data: []byte("max")}}); err != nil {
		t.Fatal(err)
	}
	runtime.GC() // the live heap is known only after a collection
	synctest.Test(t, func(t *testing.T) {
		stop := make(chan struct{})
		defer close(stop)
		warning := watchMemory(os.DirFS(root), hclog.NewNullLogger(), stop)
		for _, step := range []struct {
			limit string
			after time.Duration
			want  bool
		}{{"max", limitInterval, false}, {"100000", limitInterval, true}, {"max", limitInterval + warningHold, false}} {
			if err := os.WriteFile(filepath.Join(root, "sys/fs/cgroup/memory.max"), []byte(step.limit), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(step.after)
			synctest.Wait()
			if got := warning(); (got != nil) != step.want {
				t.Errorf("with memory.max %s: got the warning %+v, want one: %v", step.limit, got, step.want)
			}
		}
	})
}
