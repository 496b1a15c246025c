package cmdutil

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

const (
	// nearestMax is how many names are proposed at most.
	nearestMax = 3
	// nearestLeast is how long a part of a name must be to propose the whole.
	nearestLeast = 3
)

// Nearest are the names that somebody may have meant who wrote word, the
// likeliest first.
func Nearest(word string, names []string) []string {
	type candidate struct {
		name string
		far  int
	}
	plain := func(s string) string {
		return strings.TrimPrefix(strings.NewReplacer("_", "", "-", "", ".", "").Replace(strings.ToLower(s)), "custom")
	}
	given := plain(word)
	if given == "" {
		return nil
	}
	var found []candidate
	for _, name := range names {
		other := plain(name)
		far := levenshtein.ComputeDistance(given, other)
		if len(given) >= nearestLeast && strings.Contains(other, given) {
			far = min(far, 2)
		}
		if far <= 1+len(given)/5 && name != word {
			found = append(found, candidate{name, far})
		}
	}
	slices.SortFunc(found, func(a, b candidate) int { return cmp.Or(a.far-b.far, strings.Compare(a.name, b.name)) })
	var best []string
	for _, c := range found[:min(len(found), nearestMax)] {
		if c.far == found[0].far {
			best = append(best, c.name)
		}
	}
	return best
}

// DidYouMean asks it, after an error's text. Empty if nothing is near.
func DidYouMean(names []string) string {
	if len(names) == 0 {
		return ""
	}
	last := len(names) - 1
	if last == 0 {
		return "did you mean " + names[0] + "?"
	}
	return "did you mean " + strings.Join(names[:last], ", ") + " or " + names[last] + "?"
}

// otherFlags are what flags are called elsewhere.
var otherFlags = map[string][]string{
	"json": {"-o json"}, "yaml": {"-o yaml"}, "wide": {"-o wide"}, "format": {"--output"},
	"server": {"--endpoint"}, "host": {"--endpoint"}, "address": {"--endpoint"}, "addr": {"--endpoint"}, "url": {"--endpoint"}, "endpoints": {"--endpoint"},
	"under": {"--parent", "--in-tree"}, "below": {"--parent", "--in-tree"}, "in": {"--parent", "--in-tree"}, "to": {"--parent"},
	"root": {"--to-root"}, "recursive": {"--subtree"}, "cascade": {"--subtree"}, "filename": {"--file"}, "ca-file": {"--cacert"}, "levels": {"--depth"}, "max-depth": {"--depth"},
	"expires": {"--lifetime", "--days"}, "lifetime": {"--expires", "--days"}, "days": {"--expires", "--lifetime"}, "ttl": {"--expires", "--lifetime", "--days"},
}

// otherCommands are what people type for a command whose name is nothing like it.
var otherCommands = map[string]string{
	"treenode reserve": "treenode claim new", "treenode allocate": "treenode claim new", "treenode free": "treenode find", "treenode search": "treenode find",
	"treenode capacity": "treenode tree", "treenode node": "treenode cluster", "treenode nodes": "treenode cluster status", "treenode status": "treenode cluster status",
	"treenode cluster drain": "treenode cluster transfer", "treenode cluster leave": "treenode cluster remove",
}

// FlagError says what is wrong with a command's flags, and which one may have
// been meant.
func FlagError(cmd *cobra.Command, err error) error {
	if before := cmd.Flags().Args(); cmd.HasSubCommands() && len(before) > 0 {
		return ArgsError(cmd, before, err) // the flag is of a command that isn't there
	}
	var wrong *pflag.InvalidValueError
	if errors.As(err, &wrong) && readers[wrong.GetFlag().Value.Type()] != nil {
		return Usagef("--%s: %w; see \"%s --help\"", wrong.GetFlag().Name, wrong.Unwrap(), cmd.CommandPath())
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return Usagef("%w; see \"%s --help\"", err, cmd.CommandPath())
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	var meant []string
	for _, other := range otherFlags[unknown.GetSpecifiedName()] {
		name := strings.TrimLeft(other, "-")
		if meant == nil && (slices.Contains(names, name) || strings.HasPrefix(name, "o ") && slices.Contains(names, "output")) {
			meant = []string{other}
		}
	}
	if meant == nil {
		for _, name := range Nearest(unknown.GetSpecifiedName(), names) {
			meant = append(meant, "--"+name)
		}
	}
	if meant == nil {
		return Usagef("%w; see \"%s --help\"", err, cmd.CommandPath())
	}
	return Usagef("%w; %s", err, DidYouMean(meant))
}

// ArgsError says what is wrong with a command's arguments: which one is missing,
// which one is too much, or which command may have been meant.
func ArgsError(cmd *cobra.Command, args []string, err error) error {
	var coded *CodeError
	if errors.As(err, &coded) {
		return err
	}
	if !cmd.HasParent() && len(args) > 0 && slices.Contains([]string{"undo", "revert", "rollback"}, args[0]) {
		return Usagef("nothing is undone by itself: a change prints the command that undoes it, and \"treenode history NAME\" what was there before")
	}
	if cmd.HasSubCommands() && len(args) > 0 {
		meant := commandsNear(cmd, args[0])
		for i, line := range meant {
			meant[i] = "\"" + line + "\""
		}
		if meant == nil {
			return Usagef("unknown command %q; see \"%s --help\"", args[0], cmd.CommandPath())
		}
		return Usagef("unknown command %q; %s", args[0], DidYouMean(meant))
	}
	least, most := wanted(cmd.Use)
	_, form, _ := strings.Cut(cmd.Use, " ")
	switch {
	case len(args) < len(least):
		return Usagef("%s is missing: %s %s", least[len(args)], cmd.CommandPath(), form)
	case most >= 0 && len(args) > most && cmd.Flags().Lookup("file") != nil && !cmd.Flags().Changed("file") && !strings.Contains(args[most], "="):
		return Usagef("there is no place for the argument %q; did you mean -f %s?", args[most], render.ShellQuote(args[most]))
	case most >= 0 && len(args) > most && cmd.Flags().Lookup("below") != nil && !cmd.Flags().Changed("below"):
		return Usagef("there is no place for the argument %q; did you mean --below %s?", args[most], render.ShellQuote(args[most]))
	case most >= 0 && len(args) > most:
		return Usagef("there is no place for the argument %q; see \"%s --help\"", args[most], cmd.CommandPath())
	default:
		return Usagef("%w; see \"%s --help\"", err, cmd.CommandPath())
	}
}

// wanted reads from a command's form which arguments it needs, and how many it
// takes at most; -1 if there is no limit.
func wanted(use string) (least []string, most int) {
	words := strings.Fields(use)[1:]
	for i, word := range words {
		switch {
		case strings.HasPrefix(word, "-") || i > 0 && strings.HasPrefix(words[i-1], "-"): // a flag and its value
			continue
		case !strings.HasPrefix(word, "["):
			least = append(least, strings.TrimSuffix(word, "..."))
		}
		if strings.HasSuffix(word, "...") || strings.HasSuffix(word, "...]") {
			return least, -1
		}
		most++
	}
	return least, most
}

// commandsNear are the commands that somebody may have meant who wrote word after a
// command: one with a name like it or, where that was left out, one below another.
func commandsNear(cmd *cobra.Command, word string) []string {
	if other := otherCommands[cmd.CommandPath()+" "+word]; other != "" {
		return []string{other}
	}
	var names []string
	for _, below := range cmd.Commands() {
		if below.IsAvailableCommand() || below.DisableFlagParsing { // that is one with the verb first
			names = append(names, below.Name())
		}
	}
	meant := Nearest(word, names)
	for i, name := range meant {
		meant[i] = cmd.CommandPath() + " " + name
	}
	if meant != nil {
		return meant
	}
	for _, below := range cmd.Commands() {
		if one, rest, err := below.Find([]string{word}); err == nil && len(rest) == 0 && one != below && one.Name() == word {
			meant = append(meant, one.CommandPath())
		}
	}
	if meant == nil && cmd.HasParent() { // a name in place of a verb
		verb := "show"
		if strings.Contains(word, "=") {
			verb = "new"
		}
		if one, rest, err := cmd.Find([]string{verb}); err == nil && len(rest) == 0 && one != cmd {
			meant = []string{one.CommandPath() + " " + word}
		}
	}
	return meant[:min(len(meant), nearestMax)]
}
