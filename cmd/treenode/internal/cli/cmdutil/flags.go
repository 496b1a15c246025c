package cmdutil

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/transport/wire"
)

// AddOwnerFlags are whom a consumer belongs to.
func AddOwnerFlags(cmd *cobra.Command, claim *wire.ConsumerClaim) {
	f := cmd.Flags()
	f.StringVar(&claim.Project, "project", "", "project of the consumer (default: as it is; unknown for a new one)")
	f.StringVar(&claim.User, "user", "", "user of the consumer (default: as it is; unknown for a new one)")
	f.StringVar(&claim.Type, "type", "", "type of the consumer (default: as it is; INSTANCE for a new one)")
}

// Group makes a command that only holds others.
func Group(cmd *cobra.Command, below ...*cobra.Command) *cobra.Command {
	cmd.Args = cobra.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(below...)
	return cmd
}

// OneOf returns a flag's value in lower case, or a usage error if it is not among values.
func OneOf(cmd *cobra.Command, flag string, values []string) (string, error) {
	value, err := cmd.Flags().GetString(flag)
	if err != nil {
		return "", err
	}
	if lower := strings.ToLower(input.Trim(value)); slices.Contains(values, lower) {
		return lower, nil
	}
	return "", Usagef("%s: %q is not one of %s", flag, value, strings.Join(values, ", "))
}

// CompleteFlag lets the shell complete a flag that the command has.
func CompleteFlag(cmd *cobra.Command, flag string, values ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // the flag was defined a line before
	}
}

// NameSeparators stand between the name of a host and that of a part of it.
const NameSeparators = "-_.:/ "
