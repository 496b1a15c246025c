package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/servecmd"
)

// why lists taken, out-of-service and unsuitable machines, in that order, and escapes names.
func TestWhyByMachine(t *testing.T) {
	n := clienttest.New(t)
	dir := t.TempDir()
	farm, cordon := filepath.Join(dir, "farm.yaml"), filepath.Join(dir, "cordon.yaml")
	for path, text := range map[string]string{
		farm: `providers:
- {name: host-1, traits: [COMPUTE_NODE], children: [{name: gpus-1, inventories: {PGPU: 2}, traits: [CUSTOM_GPU_80GB]}]}
- {name: host-2, traits: [COMPUTE_NODE], children: [{name: gpus-2, inventories: {PGPU: 2}, traits: [CUSTOM_GPU_24GB]}]}
`,
		cordon: "ops: [{cordon: {provider: host-1, reason: fan broken}}]\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	why := func(args ...string) string {
		out := succeed(t, n, append([]string{"why"}, args...)...)
		out, _, _ = strings.Cut(out, "\nOne of these changes")
		return regexp.MustCompile(`since (\d{4}-\d\d-\d\d )?\d\d:\d\d`).ReplaceAllString(out, "since 09:12")
	}
	succeed(t, n, "apply", "-f", farm)
	succeed(t, n, "claim", "new", "gpus-1:PGPU=2", "--name", "train-7")
	if got, want := why("PGPU=1", "--trait", "CUSTOM_GPU_80GB"), `Nothing is free on 2 machines: 1 is taken, 1 can never fit the request.
  host-1  taken: PGPU=2 on gpus-1 by train-7 since 09:12
  host-2  never: no trait CUSTOM_GPU_80GB
`; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	succeed(t, n, "txn", "-f", cordon)
	succeed(t, n, "claim", "new", "gpus-2:PGPU=1", "--name", "a\x1b[31m\nb")
	if got, want := why("PGPU=2"), `Nothing is free on 2 machines: 1 is taken, 1 is out of service.
  host-2  taken: PGPU=1 on gpus-2 by a\x1b[31m\nb since 09:12
          PGPU=1 of 2 is free
  host-1  out of service: cordoned by admin since 09:12: fan broken
          PGPU=2 on gpus-1 by train-7 since 09:12
`; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := why("PGPU=3"); got != `The request can never fit on any of 2 machines.
  host-1  never: only 2 GPUs in total
  host-2  never: only 2 GPUs in total
` && !strings.Contains(got, "host-2  never: only 2 GPUs in total\n  host-1") {
		t.Errorf("why printed\n%s\nwant both hosts to have only 2 GPUs in total, in either order", got)
	}
}

func TestWhySuggestsMachineCapacityForAnOversizedRequest(t *testing.T) {
	n := clienttest.New(t)
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := servecmd.LoadExample(t.Context(), c, "gpu-farm"); err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"host-2", "host-3", "host-4"} { // host-1 is taken already
		succeed(t, n, "claim", "new", "--gpus", "1", "--below", host)
	}
	for args, want := range map[string]string{
		"--gpus 16":              "4 GPUs instead of 16: 4 machines, once that much is free",
		"--gpus 16 --model h100": "4 GPUs instead of 16: 2 machines, once that much is free",
		"--gpus 16 --model t4":   "",
		"--gpus 16 VCPU=5000":    "",
	} {
		out := succeed(t, n, append([]string{"why"}, strings.Fields(args)...)...)
		if got := regexp.MustCompile(`\d+ GPUs? instead of .*`).FindAllString(out, -1); strings.Join(got, "\n") != want {
			t.Errorf("why %s: got the suggestions %q, want %q, in:\n%s", args, got, want, out)
		}
	}
}
