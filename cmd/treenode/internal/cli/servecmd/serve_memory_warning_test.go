package servecmd

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hashicorp/go-hclog"
)

func TestMemoryWarning(t *testing.T) {
	var log strings.Builder
	w := &memoryWatcher{limit: 1000, log: hclog.New(&hclog.LoggerOptions{Output: &log})}
	for _, step := range []struct {
		live  int64
		low   bool
		lines int
	}{{700, false, 0}, {701, true, 1}, {690, true, 1}, {900, true, 1}, {640, false, 2}, {690, false, 2}, {710, true, 3}} {
		w.observe(step.live)
		low, lines := w.low.Load() != nil, strings.Count(log.String(), "\n")
		if low != step.low || lines != step.lines {
			t.Errorf("at %d bytes: warning %v after %d log lines, want %v after %d", step.live, low, lines, step.low, step.lines)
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
