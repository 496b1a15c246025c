package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/servecmd"
)

var writeSample = flag.Bool("sample.write", false, "write scripts/package/treenode.yaml anew from the flags")

const samplePath = "../../../../scripts/package/treenode.yaml"

// packageDefaults are the settings that the sample enables, so that a node without data
// creates no cluster unless somebody asks for one.
var packageDefaults = map[string]string{"bootstrap-expect": "0"}

// sample returns a configuration file with every option of serve. All but packageDefaults are
// commented out, with their defaults.
func sample() string {
	var b strings.Builder
	b.WriteString(`# Configuration of a treenode node: treenode serve --config FILE.
#
# Each option of "treenode serve" is a key here. What the command line or the
# environment says (TREENODE_<KEY>) wins over this file; an unknown key is an
# error. Options that are commented out show their default.
#
# Three nodes: give each its node_id, its addresses and, as join, the peer ports of
# all. Leave bootstrap_expect at 0, so that nodes that lose their data serve no
# empty cluster. To create the cluster, run this on each node (with 1 for one node):
#   systemctl set-environment TREENODE_BOOTSTRAP_EXPECT=3
#   systemctl enable --now treenode
#   systemctl unset-environment TREENODE_BOOTSTRAP_EXPECT
`)
	servecmd.NewServe().Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name == "config" || f.Name == "check" || f.Name == "help" {
			return
		}
		b.WriteString("\n")
		for _, line := range wrapLines(f.Usage, 78) {
			fmt.Fprintf(&b, "# %s\n", line)
		}
		if value, here := packageDefaults[f.Name]; here {
			fmt.Fprintf(&b, "%s: %s\n", cmdutil.ConfigKey(f.Name), value)
			return
		}
		value := f.DefValue
		if f.Value.Type() == "string" && value == "" {
			value = `""`
		}
		fmt.Fprintf(&b, "#%s: %s\n", cmdutil.ConfigKey(f.Name), value)
	})
	return b.String()
}

// wrapLines wraps text at spaces.
func wrapLines(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+1+len(word) > width {
			lines, line = append(lines, line), ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}

// The sample configuration matches the flags of serve. Regenerate it with "go test
// ./cmd/treenode/internal/cli -run Sample -sample.write".
func TestSampleConfiguration(t *testing.T) {
	want := sample()
	if *writeSample {
		if err := os.WriteFile(samplePath, []byte(want), 0o644); err != nil { //nolint:gosec // the sample is public
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(samplePath)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is not what the flags of serve say: run this test with -sample.write", samplePath)
	}
}

var commentedOut = regexp.MustCompile(`(?m)^#([a-z][a-z0-9_]*: )`)

// With every option uncommented, the sample loads and changes only packageDefaults.
func TestSampleLoads(t *testing.T) {
	text, err := os.ReadFile(samplePath)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "treenode.yaml")
	if err := os.WriteFile(path, commentedOut.ReplaceAll(text, []byte("$1")), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd, options := servecmd.NewServe(), 0
	if err := cmdutil.ApplyConfigFile(cmd, path); err != nil {
		t.Fatal(err)
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			options++
		}
		if want := cmp.Or(packageDefaults[f.Name], f.DefValue); f.Value.String() != want {
			t.Errorf("--%s is %s, want %s", f.Name, f.Value, want)
		}
	})
	if options < 20 {
		t.Errorf("%d options were read", options)
	}
}
