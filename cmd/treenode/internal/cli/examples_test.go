package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/findcmd"
)

// The help examples of the search commands work on "treenode dev --example gpu-farm".
func TestQuestionExamples(t *testing.T) {
	n := gpuFarm(t)
	tried := 0
	claimNew, _, err := newRoot().Find([]string{"claim", "new"})
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range []*cobra.Command{findcmd.NewFind(), findcmd.NewWhy(), claimNew} {
		for line := range strings.SplitSeq(cmd.Example, "\n") {
			words := strings.Fields(line)[1:]
			if words[0] == "claim" && !strings.HasPrefix(words[2], "--") || strings.Contains(line, "--request") {
				continue // depends on this host's hardware or history
			}
			if strings.Contains(line, "=@") {
				continue // the farm has no pool; see TestCommandsNameAndFindIDs
			}
			succeed(t, n, words...)
			tried++
		}
	}
	if tried < 7 {
		t.Errorf("%d examples", tried)
	}
	// Everything is on one host, although the tree is a whole rack.
	for line := range strings.SplitSeq(succeed(t, n, "find", "VCPU=8,PGPU=1", "--in-one", "host", "--limit", "100"), "\n") {
		words := strings.Fields(line)
		if len(words) > 1 && words[0] == "treenode" {
			host, _, _ := strings.Cut(words[3], ":")
			if other, _, _ := strings.Cut(words[4], ":"); !strings.HasPrefix(other, host+"-gpu-") {
				t.Errorf("the GPU of %s for a claim on %s", other, host)
			}
		}
	}
	if out := succeed(t, n, "why", "PGPU=6,VCPU=2", "--in-one", "host"); !strings.Contains(out, "any of 4 hosts") {
		t.Errorf("why printed\n%s\nwant \"any of 4 hosts\"", out)
	}
	if out := succeed(t, n, "why", "VCPU=60,PGPU=4", "--in-one", "host", "--below", "rack-1"); !strings.Contains(out, "on 2 hosts") {
		t.Errorf("why printed\n%s\nwant \"on 2 hosts\"", out)
	}
	// The licence pool is no machine, but is explained if it is all that was searched.
	if out := succeed(t, n, "why", "PGPU=9"); !strings.Contains(out, "any of 4 machines") {
		t.Errorf("why printed\n%s\nwant \"any of 4 machines\"", out)
	}
	if out := succeed(t, n, "why", "VCPU=1", "--below", "licences"); !strings.Contains(out, "never: no VCPU") {
		t.Errorf("why printed\n%s\nwant \"never: no VCPU\"", out)
	}
}

// The example's files give the same providers and claims with apply and txn as with "treenode dev".
func TestExampleFiles(t *testing.T) {
	const farm, claims = "servecmd/examples/gpu-farm.yaml", "servecmd/examples/gpu-farm-claims.yaml"
	loaded, applied := gpuFarm(t), clienttest.New(t)
	if out := succeed(t, loaded, "diff", "-f", farm, "--prune"); !strings.HasPrefix(out, "Nothing to change") {
		t.Errorf("the file differs from the loaded example:\n%s", out)
	}
	succeed(t, applied, "apply", "-f", farm)
	succeed(t, applied, "txn", "-f", claims)
	if got, want := succeed(t, applied, "usage"), succeed(t, loaded, "usage"); got != want {
		t.Errorf("usage prints\n%s\nwant\n%s", got, want)
	}
}

// The example's racks have different GPU models, so --gpus cannot spread over them although both have room.
func TestUnevenSpreadOfOneModel(t *testing.T) {
	n := gpuFarm(t)
	warning := func(flags string) string {
		_, errs, code := run(t, "", strings.Fields("claim new --count 2 --spread rack --dry-run --endpoint "+n.URL+" "+flags)...)
		if code != 0 {
			t.Fatalf("%s: got exit code %d, want 0: %s", flags, code, errs)
		}
		return errs
	}
	hasInOrder(t, warning("--gpus 1"), "no single GPU model has room", "use --find PGPU=1")
	hasInOrder(t, warning("--gpus 2"), "use --find PGPU=2")
	if got := warning("--find PGPU=1"); got != "" {
		t.Errorf("with the advised flag, got %q, want no warning", got)
	}
	// Only rack-1 has this model, so the advice would not help.
	if got := warning("--gpus 1 --model h100"); !strings.Contains(got, "there is no room") || strings.Contains(got, "--find") {
		t.Errorf("with --model, got %q, want \"there is no room\" without advice", got)
	}
}
