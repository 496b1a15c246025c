package cli

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// emptyIsMeant lists all flags that accept an empty value.
var emptyIsMeant = []string{
	"cordon --reason", "drain --reason", "serve --audit-dir", "why --request", "claim replace --login",
	"retry --model", "retry --gpu-memory", "retry --cpus", "retry --mem", "retry --below", "retry --exclude",
}

// checkCommandLine returns the error with which a command line is rejected before its command runs.
// It ignores the number of arguments, and required flags.
func checkCommandLine(t *testing.T, line ...string) error {
	t.Helper()
	root := newRoot()
	root.SetErr(io.Discard)
	cmd, rest, err := root.Find(line)
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return cmdutil.FlagError(cmd, err)
	}
	return root.PersistentPreRunE(cmd, cmd.Flags().Args())
}

// walkCommands calls visit for each command below parent that parses its own flags.
func walkCommands(parent *cobra.Command, visit func(cmd *cobra.Command, name string)) {
	for _, cmd := range parent.Commands() {
		if !cmd.DisableFlagParsing {
			visit(cmd, strings.TrimPrefix(cmd.CommandPath(), "treenode "))
		}
		walkCommands(cmd, visit)
	}
}

// checkFlag is like checkCommandLine for a single flag, which saves building all commands again.
func checkFlag(f *pflag.Flag, value string) error {
	cmd := new(cobra.Command)
	cmd.Flags().AddFlag(f)
	if err := cmd.Flags().Set(f.Name, value); err != nil {
		return err
	}
	return cmdutil.RejectEmpty(cmd, nil)
}

func TestEveryCommandRejectsEmptyValues(t *testing.T) {
	var accepted []string
	root := newRoot()
	walkCommands(root, func(cmd *cobra.Command, name string) {
		if cmd.PersistentPreRun != nil || cmd.PersistentPreRunE != nil {
			t.Errorf("%s replaces the root's check of empty values", name)
		}
		if err := root.PersistentPreRunE(cmd, []string{""}); cmdutil.ExitCode(err) != cmdutil.ExitUsage {
			t.Errorf("%s with an empty argument: got %v, want a usage error", name, err)
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if checkFlag(f, "") == nil {
				accepted = append(accepted, name+" --"+f.Name)
			}
		})
	})
	slices.Sort(accepted)
	if want := slices.Sorted(slices.Values(emptyIsMeant)); !slices.Equal(accepted, want) {
		t.Errorf("an empty value is accepted by %q, want %q", accepted, want)
	}
}

func TestEveryListRejectsEmptyEntries(t *testing.T) {
	walkCommands(newRoot(), func(cmd *cobra.Command, name string) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			hasAddresses := slices.Contains([]string{"endpoint", "join", "set-endpoints"}, f.Name)
			if !strings.HasSuffix(f.Value.Type(), "Slice") {
				return
			}
			if err := checkFlag(f, "1,"); (err == nil) != hasAddresses {
				t.Errorf("%s --%s 1,: got the error %v, want one: %t", name, f.Name, err, !hasAddresses)
			}
		})
	})
}

func TestUnsetVariableInCommandLine(t *testing.T) {
	for line, want := range map[string]string{ // the words are separated by |, and "" means that the line is accepted
		"claim|list|--below| ":                 "--below: the value is empty",
		"find|--model||--model|t4":             "--model: the value is empty",
		"find|--trait|A|--trait|":              "--trait: the value is empty",
		"find|--trait|A, ,B":                   "--trait: an entry",
		"retry|job|--exclude|,a":               "--exclude: an entry",
		"tree|--endpoint|,":                    "--endpoint: an entry",
		"cancel|job|":                          "argument 2 is empty",
		"cordon|host|--reason|--dry-run":       "--reason: the value is missing before --dry-run",
		"submit|--name|--gpus=1|--|true":       "--name: the value is missing before --gpus",
		"submit|--name|--|true":                "--name: the value is missing before --",
		"claim|list|--user|-o|json":            "--user: the value is missing before -o",
		"find|--trait|A, B":                    "",
		"tree|--endpoint|a:1,b:1,":             "",
		"submit|--gpus|1|--|echo||--name|":     "",
		"dev|--|echo|":                         "",
		"cordon|host|--reason|--- see log, , ": "",
		"apply|-f|-":                           "",
		"bench|--node-arg|--raft-log=bolt":     "",
	} {
		err := checkCommandLine(t, strings.Split(line, "|")...)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestEmptyVariable(t *testing.T) {
	for _, c := range []struct {
		name, value, line string
		isRejected        bool
	}{
		{"TREENODE_BELOW", "", "claim list", true},
		{"TREENODE_PROJECT", `""`, "claim list", true},
		{"TREENODE_TRAIT", "A,", "find", true},
		{"TREENODE_MODEL", "", "submit -- true", true},
		{"TREENODE_TRAIT", "A,B", "find", false},
		{"TREENODE_BELOW", "", "claim list --below rack", false},
		{"TREENODE_BELOW", "", "cancel --mine", false},
		{"TREENODE_BELOW", "", "tree", false},
		{"TREENODE_BELOW", "", "run --" + process.SubmittedFlag + " -- id", false},
		{"TREENODE_ENDPOINT", "", "claim list", false},
	} {
		t.Run(c.name+" "+c.line, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			err := checkCommandLine(t, strings.Fields(c.line)...)
			if (err != nil) != c.isRejected || (err != nil && !strings.Contains(err.Error(), "unset "+c.name)) {
				t.Errorf("%q: got %v, want a rejection that names the variable: %t", c.value, err, c.isRejected)
			}
		})
	}
}

// A command that has lost an argument to an unset variable changes nothing.
func TestMissingArgumentDoesNotMeanAll(t *testing.T) {
	n := furnished(t)
	t.Setenv("TREENODE_ALL", "1")
	t.Setenv("TREENODE_NONE", "1")
	for line, remedy := range map[string]string{
		"cancel --state running":                  "--mine",
		"trait replace node1":                     "--none",
		"trait replace node1 COMPUTE_NODE --none": "--none",
		"aggregate replace node1":                 "--none",
		"device replace node1":                    "--none",
		"inventory remove node1":                  "--all",
		"limit set VCPU=1 PGPU=1":                 "PROJECT",
	} {
		if got := fails(t, n, cmdutil.ExitUsage, strings.Fields(line)...); !strings.Contains(got, remedy) {
			t.Errorf("%s: got %q, want it to name %s", line, got, remedy)
		}
	}
	succeed(t, n, "cancel", "--mine", "--state", "running")
	succeed(t, n, "trait", "replace", "node1", "COMPUTE_NODE")
	for _, kind := range []string{"trait", "aggregate", "device"} {
		succeed(t, n, kind, "replace", "node1", "--none")
	}
	if got := succeed(t, n, "trait", "list", "node1"); strings.Contains(got, "COMPUTE_NODE") {
		t.Errorf("got the traits %q after --none, want none", got)
	}
}
