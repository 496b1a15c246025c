package guard

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLimitsLeft(t *testing.T) {
	const slice = "/user.slice/user-1000.slice"
	root := t.TempDir()
	for file, value := range map[string]string{
		"/system.slice/memory.max":                    "500",
		"/system.slice/hub.service/memory.max":        "max",
		"/system.slice/hub.service/memory.high":       "400",
		"/system.slice/hub.service/memory.swap.max":   "0",
		"/system.slice/low.service/memory.max":        "300",
		"/system.slice/low.service/memory.high":       "200",
		"/system.slice/low.service/memory.swap.max":   "10",
		"/system.slice/low.service/a/memory.max":      "700",
		"/system.slice/low.service/a/memory.high":     "600",
		"/system.slice/low.service/a/memory.swap.max": "20",
		slice + "/memory.max":                         "100",
		slice + "/user@1000.service/memory.max":       "900",
		slice + "/treenode-job-a-1.scope/memory.max":  "50",
	} {
		if err := os.MkdirAll(filepath.Dir(root+file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+file, []byte(value+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for cgroup, want := range map[string]MemoryLimits{
		"/system.slice/hub.service":          {High: 400, Max: 500, Swap: 0},
		"/system.slice/low.service/a":        {High: 200, Max: 300, Swap: 10},
		slice + "/user@1000.service/a.scope": {Unlimited, 900, Unlimited},
		slice + "/session-1.scope":           {Unlimited, Unlimited, Unlimited},
		slice + "/treenode-job-a-1.scope":    {Unlimited, Unlimited, Unlimited},
	} {
		if got := limitsLeft(root, cgroup, 1000); got != want {
			t.Errorf("%s: got %+v, want %+v", cgroup, got, want)
		}
	}
}
