package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

// section is a titled group of commands or flags in --help.
type section struct {
	title string
	names []string
}

// sections are the common commands that "treenode --help" describes. It only names the others;
// "treenode help" describes all.
var sections = []section{
	{"Use the store", []string{"dev", "tree", "find", "claim"}},
	{"Run jobs", []string{"login", "run", "submit", "status", "jobs", "logs", "wait", "cancel", "retry", "usage"}},
	{"Run a cluster", []string{"init", "invite", "join", "cluster", "doctor"}},
}

// exitCodes describes the exit codes of every command that names none of its own.
const exitCodes = "Exit codes: 0 done, 1 failed, 2 wrong usage, 3 rejected by the cluster,\n" +
	"4 not applied (try again), 5 outcome unknown (try again with the same\n--request-id), 70 internal failure."

// rareCommands are the subcommands that --help only names.
var rareCommands = map[string][]string{
	"treenode provider": {"populate"},
	"treenode cluster":  {"digest", "members"},
	"treenode token":    {"hash"},
}

// flagSections groups the common flags of commands that have many.
var flagSections = map[string][]section{
	"treenode run": {
		{"What to claim", []string{"gpus", "model", "gpu-memory", "cpus", "mem", "find", "anywhere", "claim"}},
		{"The job", []string{"wait", "for", "grace", "name"}},
	},
	"treenode submit": {
		{"What to claim", []string{"gpus", "model", "gpu-memory", "cpus", "mem", "below", "exclude"}},
		{"The job", []string{"attach", "copy", "for", "grace", "requeue", "name", "log", "notify"}},
		{"Many jobs", []string{"each", "max-running", "after"}},
	},
	"treenode retry": {
		{"Which jobs", []string{"state", "since"}},
		{"What to change", []string{"for", "grace", "gpus", "model", "gpu-memory", "cpus", "mem", "below", "exclude", "max-running"}},
	},
	"treenode serve": {
		{"Start", []string{"config", "node-id", "data-dir", "listen", "peer-listen", "bootstrap-expect", "join", "join-token-file", "nonvoter", "insecure-listen"}},
		{"TLS", []string{"tls-cert", "tls-key", "tls-client-ca", "peer-ca", "peer-cert", "peer-key", "peer-crl"}},
		{"Login and policy", []string{"auth", "auth-tokens-file", "auth-keystone-file", "auth-client-certs", "policy-mode", "policy-file", "trusted-proxies", "allowed-hosts", "rate-limit"}},
		{"Disk", []string{"audit-dir", "disk-reserve", "encryption-key-file", "entry-level"}},
		{"Logs and metrics", []string{"log-level", "log-format", "metrics-for-all", "otlp-endpoint", "flavors-file"}},
	},
}

// newConnection returns the help topic on the flags shared by all client commands.
func newConnection() *cobra.Command {
	return session.AddFlags(&cobra.Command{
		Use:   "connection",
		Short: "How commands find the cluster and authenticate",
		Long: "Commands that talk to a cluster use what \"treenode login\" has stored. These flags and their variables take\n" +
			"precedence. To set them for a whole shell:\n\n" +
			"  export TREENODE_ENDPOINTS=10.0.0.1:8778,10.0.0.2:8778,10.0.0.3:8778\n" +
			"  export TREENODE_CACERT=~/api-ca.crt TREENODE_TOKEN_FILE=~/.treenode-token\n\n" +
			"Name several nodes: if one doesn't respond, the next is tried.\n\n" +
			"Commands that change something also take --request-id, a version 7 or 8 UUID. A change repeated\n" +
			"with the same ID is applied only once. By default each change gets a new one.",
		Example: "  treenode tree --endpoint 10.0.0.1:8778,10.0.0.2:8778",
	})
}

// connectionFlags returns the flags that the connection topic describes. --output is also shown
// with each command.
func connectionFlags() *pflag.FlagSet {
	return session.AddFlags(&cobra.Command{}).PersistentFlags()
}

// newHelp returns "treenode help", which describes every command and flag. --help only names the
// rarely needed ones.
func newHelp() *cobra.Command {
	return &cobra.Command{
		Use:               "help [COMMAND]",
		Short:             "Explain a command with all its flags, or list all commands",
		Example:           "  treenode help\n  treenode help serve",
		ValidArgsFunction: completeCommands,
		PersistentPreRunE: func(*cobra.Command, []string) error { return nil }, // ignore the environment
		RunE: func(cmd *cobra.Command, args []string) error {
			target, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return cmdutil.ArgsError(target, rest, err)
			}
			target.InitDefaultHelpFlag()
			target.InitDefaultVersionFlag()
			help(target, cmd.OutOrStdout(), true)
			return nil
		},
	}
}

func completeCommands(cmd *cobra.Command, args []string, _ string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
	if target, rest, err := cmd.Root().Find(args); err == nil && len(rest) == 0 {
		for _, sub := range target.Commands() {
			if sub.IsAvailableCommand() || sub.IsAdditionalHelpTopicCommand() {
				names = append(names, cobra.CompletionWithDesc(sub.Name(), sub.Short))
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// printHelp implements --help.
func printHelp(cmd *cobra.Command, _ []string) { help(cmd, cmd.OutOrStdout(), false) }

func help(cmd *cobra.Command, out io.Writer, all bool) {
	description := cmd.Long
	if description == "" {
		description = cmd.Short
	}
	fmt.Fprintf(out, "%s\n\n%s", rewrap(description, min(render.Width(out), render.MaxWidth)), usageText(cmd, min(render.Width(out), render.MaxWidth), all))
}

// isPreformatted reports whether a paragraph of help has an indented line.
func isPreformatted(paragraph string) bool {
	return strings.HasPrefix(paragraph, " ") || strings.Contains(paragraph, "\n ")
}

// rewrap wraps paragraphs to width, except for preformatted ones.
func rewrap(description string, width int) string {
	var paragraphs []string
	for paragraph := range strings.SplitSeq(strings.TrimSpace(description), "\n\n") {
		if !isPreformatted(paragraph) {
			paragraph = text.WrapSoft(strings.ReplaceAll(paragraph, "\n", " "), width)
			lines := strings.Split(paragraph, "\n")
			for i, line := range lines {
				lines[i] = strings.TrimRight(line, " ")
			}
			paragraph = strings.Join(lines, "\n")
		}
		paragraphs = append(paragraphs, paragraph)
	}
	return strings.Join(paragraphs, "\n\n")
}

// usageText returns a command's usage line, examples, subcommands and flags.
func usageText(cmd *cobra.Command, width int, all bool) string {
	var b strings.Builder
	if cmd.Runnable() || cmd.HasAvailableSubCommands() {
		b.WriteString("Usage:\n")
	}
	if cmd.Runnable() && !cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s\n", cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "  %s COMMAND\n", cmd.CommandPath())
	}
	if all && len(cmd.Aliases) > 0 {
		fmt.Fprintf(&b, "\nAliases: %s\n", strings.Join(cmd.Aliases, ", "))
	}
	if cmd.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	b.WriteString(commandsText(cmd, width, all))
	b.WriteString(flagsText(cmd, width, all))
	if !cmd.HasParent() {
		b.WriteString("\n" + exitCodes + "\n")
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nRun \"%s COMMAND --help\" for details.\n", cmd.CommandPath())
	}
	return b.String()
}

func commandsText(cmd *cobra.Command, width int, everything bool) string {
	var b strings.Builder
	left := slices.DeleteFunc(slices.Clone(cmd.Commands()), func(c *cobra.Command) bool {
		listed := c.IsAvailableCommand() || c.IsAdditionalHelpTopicCommand()
		return !listed || c.Hidden
	})
	if len(left) == 0 {
		return ""
	}
	print := func(title string, all []*cobra.Command) {
		fmt.Fprintf(&b, "\n%s:\n", title)
		for _, c := range all {
			fmt.Fprintf(&b, "  %-*s %s\n", cmd.NamePadding(), c.Name(), c.Short)
		}
	}
	if !cmd.HasParent() {
		for _, section := range sections {
			var all []*cobra.Command
			for _, name := range section.names {
				if i := slices.IndexFunc(left, func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
					all, left = append(all, left[i]), slices.Delete(left, i, i+1)
				}
			}
			print(section.title, all)
		}
		if everything {
			print("More", left)
			return b.String()
		}
		return b.String() + moreCommandsText(left, "treenode help", width)
	}
	if everything {
		print("Commands", left)
		return b.String()
	}
	isRare := func(c *cobra.Command) bool { return slices.Contains(rareCommands[cmd.CommandPath()], c.Name()) }
	print("Commands", slices.DeleteFunc(slices.Clone(left), isRare))
	left = slices.DeleteFunc(left, func(c *cobra.Command) bool { return !isRare(c) })
	return b.String() + moreCommandsText(left, strings.Replace(cmd.CommandPath(), "treenode", "treenode help", 1), width)
}

// moreCommandsText lists commands by name, and refers to helpCommand for details.
func moreCommandsText(all []*cobra.Command, helpCommand string, width int) string {
	if len(all) == 0 {
		return ""
	}
	var names []string
	for _, c := range all {
		names = append(names, c.Name())
	}
	return "\nMore (\"" + helpCommand + "\" explains them):\n" + wrapWords(names, width)
}

// splitFlags returns the visible flags that a command's help describes, and the names of its
// connection flags, which the connection topic describes.
func splitFlags(cmd *cobra.Command) (own *pflag.FlagSet, connection []string) {
	common := connectionFlags()
	connects := cmd.Flags().Lookup("consistency") != nil || cmd.InheritedFlags().Lookup("consistency") != nil
	own = pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	sort := func(f *pflag.Flag) {
		switch {
		case f.Hidden:
		case connects && cmd.Name() != "connection" && f.Name != "output" && (common.Lookup(f.Name) != nil || f.Name == "request-id"):
			connection = append(connection, "--"+f.Name)
		default:
			shown := *f
			if shown.DefValue == "0s" || shown.DefValue == "[]" {
				shown.DefValue = "" // pflag omits a zero default only for its own types
			}
			own.AddFlag(&shown)
		}
	}
	cmd.LocalFlags().VisitAll(sort)
	cmd.InheritedFlags().VisitAll(sort)
	slices.Sort(connection)
	return own, connection
}

// flagsText describes a command's own flags, and names the connection flags.
func flagsText(cmd *cobra.Command, width int, all bool) string {
	own, connection := splitFlags(cmd)
	text := ""
	if parts := flagSections[cmd.CommandPath()]; parts != nil {
		text, own = sectionedFlagsText(parts, own, width, all)
	}
	if own.HasFlags() {
		text += "\nFlags:\n" + own.FlagUsagesWrapped(width)
	}
	if len(connection) > 0 {
		text += "\nConnection (see \"treenode help connection\"):\n" + wrapWords(connection, width)
	}
	return text
}

// sectionedFlagsText describes the flags that parts lists, by section. If all is true, it returns the
// remaining flags in left; otherwise it appends their names to the text.
func sectionedFlagsText(parts []section, own *pflag.FlagSet, width int, all bool) (text string, left *pflag.FlagSet) {
	left = pflag.NewFlagSet("", pflag.ContinueOnError)
	shown := map[string]bool{}
	for _, part := range parts {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.SortFlags = false
		for _, name := range part.names {
			flags.AddFlag(own.Lookup(name))
			shown[name] = true
		}
		text += "\n" + part.title + ":\n" + flags.FlagUsagesWrapped(width)
	}
	var names []string
	own.VisitAll(func(f *pflag.Flag) {
		switch {
		case shown[f.Name]:
		case all:
			left.AddFlag(f)
		default:
			names = append(names, "--"+f.Name)
		}
	})
	if len(names) > 0 {
		text += "\nMore (\"treenode help " + own.Name() + "\" explains them):\n" + wrapWords(names, width)
	}
	return text, left
}

// wrapWords joins words into indented lines of at most width.
func wrapWords(words []string, width int) string {
	var b strings.Builder
	line := " "
	for _, word := range words {
		if len(line)+1+len(word) > width {
			b.WriteString(line + "\n")
			line = " "
		}
		line += " " + word
	}
	return b.String() + line + "\n"
}
