package servecmd

import (
	"math"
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
