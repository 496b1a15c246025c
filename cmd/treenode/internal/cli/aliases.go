package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/phrase"
)

// aliases maps command paths to the names that users of other tools might try.
var aliases = map[string][]string{
	"provider":             {"providers", "rp"},
	"provider list":        {"ls"},
	"provider show":        {"get", "describe"},
	"provider create":      {"add", "new"},
	"provider move":        {"mv"},
	"provider remove":      {"delete", "rm"},
	"inventory":            {"inventories"},
	"inventory list":       {"ls", "show", "get", "describe"},
	"inventory replace":    {"set"},
	"inventory put":        {"add", "update"},
	"inventory remove":     {"delete", "rm"},
	"trait":                {"traits"},
	"trait list":           {"ls", "show", "get", "describe"},
	"trait remove":         {"rm"},
	"trait replace":        {"set"},
	"class":                {"classes"},
	"class list":           {"ls", "show", "get", "describe"},
	"class create":         {"add", "new"},
	"class delete":         {"remove", "rm"},
	"aggregate":            {"aggregates"},
	"aggregate list":       {"ls", "show", "get", "describe"},
	"aggregate create":     {"new"},
	"aggregate remove":     {"delete", "rm"},
	"aggregate replace":    {"set"},
	"device":               {"devices"},
	"device list":          {"ls", "show", "get", "describe"},
	"device remove":        {"delete", "rm"},
	"device replace":       {"set"},
	"claim":                {"claims", "consumer", "consumers", "allocation", "allocations"},
	"claim new":            {"create"},
	"claim show":           {"get", "describe"},
	"claim list":           {"ls"},
	"claim replace":        {"set"},
	"claim release":        {"delete", "remove", "rm"},
	"cluster status":       {"show", "get", "describe"},
	"cluster members":      {"list", "ls"},
	"cluster remove":       {"delete", "rm"},
	"cluster token new":    {"make", "create", "add"},
	"cluster token list":   {"ls", "show", "get"},
	"cluster token revoke": {"delete", "remove", "rm"},
}

// addAliases registers the aliases, except those that a sibling command already uses.
func addAliases(root *cobra.Command) {
	for path, words := range aliases {
		cmd, rest, err := root.Find(strings.Fields(path))
		if err != nil || len(rest) > 0 {
			continue // TestAliases catches this
		}
		for _, word := range words {
			taken := func(sibling *cobra.Command) bool { return sibling.Name() == word || sibling.HasAlias(word) }
			if !slices.ContainsFunc(cmd.Parent().Commands(), taken) {
				cmd.Aliases = append(cmd.Aliases, word)
			}
		}
	}
}

// verbFirstCommands returns hidden commands for the kubectl word order, as in "treenode get
// providers". Each runs the matching noun-first command.
func verbFirstCommands() []*cobra.Command {
	var all []*cobra.Command
	for _, v := range []struct {
		words   []string // the verb and its synonyms
		short   string
		example string
	}{
		{[]string{"get", "list", "ls"}, "List or show something: treenode provider list, treenode provider show", "providers"},
		{[]string{"describe", "show"}, "Show something: treenode provider show", "host-17"},
		{[]string{"create", "add", "new"}, "Create something: treenode provider create, treenode claim new", "provider host-17"},
		{[]string{"delete", "remove", "rm"}, "Remove something: treenode provider remove, treenode claim release", "provider host-17"},
	} {
		all = append(all, &cobra.Command{
			Use:                v.words[0] + " WHAT [NAME]",
			Aliases:            v.words[1:],
			Short:              v.short,
			Example:            "  treenode " + v.words[0] + " " + v.example,
			Hidden:             true,
			DisableFlagParsing: true, // the target command parses them
			RunE: func(cmd *cobra.Command, args []string) error {
				if called := cmd.CalledAs(); len(args) == 0 && (called == "ls" || called == "list") {
					args = []string{"providers"}
				}
				if slices.Contains(args, "--help") || slices.Contains(args, "-h") || len(args) == 0 {
					return cmd.Help()
				}
				line, err := reorderVerbFirst(cmd.Root(), v.words[0], args)
				if err != nil {
					return err
				}
				target := newRoot()
				target.SetArgs(line)
				target.SetIn(cmd.InOrStdin())
				target.SetOut(cmd.OutOrStdout())
				target.SetErr(cmd.ErrOrStderr())
				return target.ExecuteContext(cmd.Context())
			},
		})
	}
	return all
}

// reorderVerbFirst converts a verb and its arguments to a noun-first command line. It never guesses
// the kind of object to remove.
func reorderVerbFirst(root *cobra.Command, verb string, args []string) ([]string, error) {
	object, rest := args[0], args[1:]
	if strings.HasPrefix(object, "-") {
		return nil, cmdutil.Usagef("put the kind of object before the flags: treenode %s providers %s", verb, object)
	}
	if noun, name, ok := strings.Cut(object, "/"); ok { // provider/host-17
		object, rest = noun, append([]string{name}, rest...)
	}
	named := len(rest) > 0 && !strings.HasPrefix(rest[0], "-")
	switch object {
	case "members", "member", "nodes", "node":
		if verb == "get" && !named {
			return append([]string{"cluster", "members"}, rest...), nil
		}
	case "tree", "trees":
		if verb == "get" || verb == "describe" {
			return append([]string{"tree"}, rest...), nil
		}
	}
	noun, left, err := root.Find([]string{object})
	if err != nil || len(left) > 0 || !noun.HasSubCommands() || noun == root {
		switch verb {
		case "delete":
			return nil, cmdutil.Usagef("cannot tell whether %q is a provider or a claim; use: treenode provider remove %s, or treenode claim release %[2]s", object, phrase.ShellQuote(object))
		case "create":
			return nil, cmdutil.Usagef("cannot tell what kind of object %q is; name the kind, as in: treenode provider create %s", object, phrase.ShellQuote(object))
		}
		return append([]string{"provider", "show", object}, rest...), nil
	}
	words := []string{verb}
	switch {
	case verb == "get" && !named:
		words = []string{"ls"}
	case verb == "delete":
		words = []string{"delete", "rm"}
	}
	for _, word := range words {
		if cmd, left, err := noun.Find([]string{word}); err == nil && len(left) == 0 && cmd != noun {
			return append(strings.Fields(cmd.CommandPath())[1:], rest...), nil
		}
	}
	return nil, cmdutil.Usagef("%q has no subcommand %q; see \"%s --help\"", noun.Name(), verb, noun.CommandPath())
}
