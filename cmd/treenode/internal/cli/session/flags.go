package session

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
)

// Formats are the values of --output. The first is the default.
var Formats = []string{"table", "wide", "json", "yaml"}

// FormatCSV is a further value of --output, for commands that have an annotation of that name. They
// print it from the function that they pass to Session.Show.
const FormatCSV = "csv"

func formatsOf(cmd *cobra.Command) []string {
	if _, ok := cmd.Annotations[FormatCSV]; ok {
		return append(slices.Clip(Formats), FormatCSV)
	}
	return Formats
}

// AddFlags adds the connection and output flags to cmd and its subcommands.
func AddFlags(cmd *cobra.Command) *cobra.Command {
	remote.AddFlags(cmd)
	cmd.PersistentFlags().StringP("output", "o", Formats[0], strings.Join(formatsOf(cmd), ", "))
	cmdutil.CompleteFlag(cmd, "output", formatsOf(cmd)...)
	return cmd
}

// AddMutationFlags adds --dry-run and --request-id to cmd.
func AddMutationFlags(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("dry-run", false, "print what would change without changing anything")
	cmd.Flags().String("request-id", "", "version 7 or 8 UUID; a change repeated with the same ID is applied only once (default: "+
		"a new ID)")
	return cmd
}

// AddUUIDsFlag adds --uuids to cmd.
func AddUUIDsFlag(cmd *cobra.Command, uuids *bool) {
	cmd.Flags().BoolVar(uuids, "uuids", false, "also show UUIDs")
}

func withRequestID(cmd *cobra.Command) (context.Context, error) {
	ctx, f := cmd.Context(), cmd.Flags().Lookup("request-id")
	if f == nil || f.Value.String() == "" {
		return ctx, nil
	}
	id, err := uuid.Parse(f.Value.String())
	valid := err == nil && (id.Version() == 7 || id.Version() == 8)
	if !valid {
		return nil, cmdutil.Usagef("--request-id: %q is not a version 7 or 8 UUID", f.Value)
	}
	return client.WithRequestID(ctx, id.String()), nil
}
