package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

// Kinds of errors that no node said, beside those of the API.
const (
	kindUsage  = "usage"  // the command line or a file is wrong
	kindFailed = "failed" // anything else
)

// failure is an error as programs read it.
type failure struct {
	Error struct {
		Kind string `json:"kind"`
		*client.WireError
		Message  string `json:"message"`
		ExitCode int    `json:"exit_code"`
	} `json:"error"`
}

// printError tells why a command failed, in the format of its results.
func printError(out io.Writer, format string, err error) {
	if format != "json" && format != "yaml" {
		fmt.Fprintln(out, "treenode:", err)
		return
	}
	var f failure
	f.Error.Kind, f.Error.Message, f.Error.ExitCode = kindFailed, err.Error(), cmdutil.ExitCode(err)
	if f.Error.ExitCode == cmdutil.ExitUsage {
		f.Error.Kind = kindUsage
	}
	var failed *client.Error
	if errors.As(err, &failed) {
		f.Error.Kind, f.Error.Message, f.Error.WireError = string(failed.Kind), failed.Message, failed.WireError
	}
	write := render.JSON
	if format == "yaml" {
		write = render.YAML
	}
	if write(out, f) != nil {
		fmt.Fprintln(out, "treenode:", err)
	}
}

// errorFormat is the value of --output, even where the command line has errors.
func errorFormat(cmd *cobra.Command, args []string) string {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.ParseErrorsAllowlist.UnknownFlags = true
	f.SetOutput(io.Discard)
	f.Usage = func() {}
	format := f.StringP("output", "o", "", "")
	if f.Parse(args) == nil && *format != "" || cmd == nil || cmd.Flags().Lookup("output") == nil {
		return strings.ToLower(*format)
	}
	return strings.ToLower(input.Variable(os.Getenv(cmdutil.EnvPrefix + "OUTPUT")))
}
