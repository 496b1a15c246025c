package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/slowtest"
)

// The Python program in docs/api.md claims two GPUs of the example farm.
func TestManualPythonClaim(t *testing.T) {
	slowtest.Skip(t)
	python, err := exec.LookPath("python3")
	if err != nil {
		slowtest.Unable(t, err.Error())
	}
	page, err := os.ReadFile("../../../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	_, program, _ := strings.Cut(string(page), "```python\n")
	program, _, _ = strings.Cut(program, "```\n")

	n := gpuFarm(t)
	cmd := exec.CommandContext(t.Context(), python, "-") //nolint:gosec // the interpreter in PATH
	cmd.Stdin = strings.NewReader(program)
	// Without a scheme, as "treenode dev" prints it.
	cmd.Env = append(os.Environ(), "TREENODE_ENDPOINTS="+strings.TrimPrefix(n.URL, "http://"), "no_proxy=*")
	out, err := cmd.CombinedOutput()
	if want := "['host-3-gpu-1', 'host-3-gpu-2']"; err != nil || !strings.Contains(string(out), want) {
		t.Fatalf("the program printed %q, error %v; want %s", out, err, want)
	}
	if out, errs, code := run(t, "", "claim", "list", "--endpoint", n.URL); code != 0 || !strings.Contains(out, "my-job") {
		t.Errorf("claim list exits with %d, and lacks my-job:\n%s%s", code, out, errs)
	}
}
