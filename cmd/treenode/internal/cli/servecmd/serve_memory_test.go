package servecmd

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"
)

func TestMemoryLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"a container": {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n"}, 512 << 20},
		"a service, in a slice that has less": {map[string]string{
			"proc/self/cgroup": "0::/system.slice/treenode.service\n",
			"sys/fs/cgroup/system.slice/treenode.service/memory.max":     "4294967296\n",
			"sys/fs/cgroup/system.slice/memory.max":                      "1073741824\n",
			"sys/fs/cgroup/user.slice/memory.max":                        "1\n",
			"sys/fs/cgroup/system.slice/treenode.service/memory.current": "1\n",
		}, 1 << 30},
		"a service with MemoryHigh": {map[string]string{
			"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n", "sys/fs/cgroup/memory.high": "268435456\n",
		}, 256 << 20},
		"no limit": {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, math.MaxInt64},
		"version 1, with the host's path": {map[string]string{
			"proc/self/cgroup":                           "5:cpu,cpuacct:/docker/1234\n4:hugetlb,memory:/docker/1234\n0::/docker/1234\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "268435456\n",
		}, 256 << 20},
		"no control groups": {nil, math.MaxInt64},
	} {
		root := fstest.MapFS{}
		for path, text := range c.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := memoryLimit(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestApplyMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	const none, gb = math.MaxInt64, 1_000_000_000
	for _, c := range []struct {
		cgroup                          string
		configured, wantLimit, wantSoft int64
	}{
		{"10000000000", none, 10 * gb, 9 * gb},
		{"max", none, none, none},
		{"10000000000", 5 * gb, 5 * gb, 5 * gb},
		{"10000000000", 20 * gb, 10 * gb, 9 * gb},
		{"max", 20 * gb, 20 * gb, 20 * gb},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": {Data: []byte(c.cgroup)}}
		if limit, soft := applyMemoryLimit(root, c.configured), debug.SetMemoryLimit(-1); limit != c.wantLimit || soft != c.wantSoft {
			t.Errorf("memory.max %s, GOMEMLIMIT %d: got the limit %d and the collector's %d, want %d and %d", c.cgroup, c.configured, limit, soft, c.wantLimit, c.wantSoft)
		}
	}
}
