package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/slowtest"
)

// The Python program in docs/programming/api.md works on the example farm, without a token or a CA.
func TestManualPythonClaim(t *testing.T) {
	slowtest.Skip(t)
	python, err := exec.LookPath("python3")
	if err != nil {
		slowtest.Unable(t, err.Error())
	}
	page, err := os.ReadFile("../../../../docs/programming/api.md")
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
	if err != nil || strings.Count(string(out), "working on host-") != 3 {
		t.Fatalf("the program printed %q, error %v; want three steps of work", out, err)
	}
}
