package search

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/transport/wire"
)

func TestRepeatedModelAddsConditions(t *testing.T) {
	t.Parallel()
	var q Flags
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	q.Add(f)
	if err := f.Parse([]string{"--model", "!h100", "--model", "a100|t4"}); err != nil {
		t.Fatal(err)
	}
	if got, err := q.Question(nil); err != nil || got.GPUs.Model != "!h100,a100|t4" {
		t.Errorf("got %+v, %v; want both conditions", got.GPUs, err)
	}
}

func TestModelsWithCommaGetAdvice(t *testing.T) {
	t.Parallel()
	if got := gpuShortfallText(wire.Lack{}, wire.Condition{Kind: "gpu_model", Detail: "h100,a100"}); !strings.Contains(got, "'h100|a100'") {
		t.Errorf("got %q, want the form with |", got)
	}
}

func TestUnevenSpread(t *testing.T) {
	t.Parallel()
	c, err := client.New([]string{clienttest.New(t).URL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	var farm []wire.PopulateProvider
	for _, rack := range []string{"r1", "r2"} {
		farm = append(farm, wire.PopulateProvider{Name: rack, Traits: []string{"CUSTOM_RACK"}}, wire.PopulateProvider{Name: rack + "-host", Parent: rack})
	}
	if _, err := c.CreateTrait(t.Context(), "CUSTOM_RACK"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Populate(t.Context(), farm...); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ below, second, want string }{
		{"", "r2-host", ""},
		{"", "r1-host", "there is no room to spread the claims evenly: r1 has 2, and r2 has 0"},
		{"r1", "r1-host", ""},
	} {
		chosen := providersByConsumer(&wire.Result{DryRun: true, Changes: []wire.Change{
			{Kind: "allocation", Consumer: "a", Provider: "r1-host"}, {Kind: "allocation", Consumer: "b", Provider: tt.second},
		}})
		counts, err := countByArea(t.Context(), c, wire.FindClaim{Question: wire.Question{Below: tt.below}, Spread: "rack"}, chosen)
		if got := unevenText(t.Context(), c, wire.Question{}, counts); err != nil || got != tt.want {
			t.Errorf("below %q, on %s: got %q, %v; want %q", tt.below, tt.second, got, err, tt.want)
		}
	}
}

func TestRepeatedFindAddsAmounts(t *testing.T) {
	t.Parallel()
	var q ClaimFlags
	cmd := new(cobra.Command)
	q.Add(cmd)
	if err := cmd.ParseFlags([]string{"--find", "PGPU=1,VCPU=1", "--find", "MEMORY_MB=4", "--find", "vcpu=2"}); err != nil {
		t.Fatal(err)
	}
	if want := "PGPU=1,MEMORY_MB=4,vcpu=2"; q.Find != want {
		t.Errorf("got %q, want %q", q.Find, want)
	}
}

func TestFlagsWithoutEffectGetWarnings(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"--model=a100(-pcie)"}, `--model: "a100(-pcie)" is read as "a100 pcie"`},
		{[]string{"--model==-h100"}, `is read as "h100"`},
		{[]string{"--model=t4|1030+"}, `"1030+" is read as "1030"`},
		{[]string{"--model=!a1*"}, `"a1*" is read as "a1"`},
		{[]string{"--model=\u975eh100"}, `is read as "h100"`},
		{[]string{"--find=VCPU=1", "--find=vcpu=2"}, "--find: vcpu=2 replaces VCPU=1"},
		{[]string{"--gpus=1", "--gpus=2"}, "--gpus: only the last"},
		{[]string{"--isolate", "--isolate=no"}, "--isolate: only the last"},

		{[]string{"--model=A100-SXM4 1g.10gb+me|t4", "--model= !h100"}, ""},
		{[]string{"--find=VCPU=1", "--find=PGPU=1,VCPU=1", "--trait=A", "--trait=B"}, ""},
		{[]string{"--find=PGPU=1, VCPU=1", "--find=vcpu=1"}, ""},
		{[]string{"--count=2", "--count=02"}, ""},
	} {
		cmd := new(cobra.Command)
		new(ClaimFlags).Add(cmd)
		cmdutil.AcceptTypedValues(cmd)
		if err := cmd.ParseFlags(tt.args); err != nil {
			t.Fatal(err)
		}
		got := strings.Join(cmdutil.FlagWarnings(cmd), "\n")
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%q: got %q, want %q", tt.args, got, tt.want)
		}
	}
}
