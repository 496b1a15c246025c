package completion

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// argCompletions are what the arguments of commands may be, by the command's path.
func argCompletions() map[string]cobra.CompletionFunc {
	consumer := words("", remote.ConsumerNames)
	return map[string]cobra.CompletionFunc{
		"inventory put":     first(OneProvider, words("=", remote.ClassNames)),
		"inventory replace": first(OneProvider, words("=", remote.ClassNames)),
		"inventory remove":  first(OneProvider, words("", has(func(p wire.Provider) []string { return slices.Sorted(maps.Keys(p.Inventories)) }))),
		"trait replace":     first(OneProvider, words("", remote.TraitNames)),
		"trait add":         first(OneProvider, words("", remote.TraitNames)),
		"trait remove":      first(OneProvider, words("", has(func(p wire.Provider) []string { return p.Traits }))),
		"trait delete":      words("", custom(remote.TraitNames)),
		"class delete":      words("", custom(remote.ClassNames)),
		"aggregate replace": first(OneProvider, words("", aggregates)),
		"aggregate add":     first(OneProvider, words("", aggregates)),
		"aggregate remove":  first(OneProvider, words("", has(aggregatesOf))),
		"device replace":    first(OneProvider, words(":", remote.ClassNames)),
		"device add":        first(OneProvider, words(":", remote.ClassNames)),
		"device remove":     first(OneProvider, words("", has(devicesOf))),
		"claim new":         claimed,
		"claim replace":     first(consumer, claimed),
		"claim show":        consumer,
		"status":            words("", remote.ProviderNames),
		"claim release":     consumer,
		"find":              words("=", remote.ClassNames),
		"why":               words("=", remote.ClassNames),
		"cluster remove":    words("", members),
		"cluster transfer":  words("", members),
	}
}

// flagCompletions are what flags may be that name something, by the flag.
func flagCompletions() map[string]cobra.CompletionFunc {
	provider := func(cmd *cobra.Command, _ []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return Providers(0, 0, "")(cmd, nil, begun)
	}
	return map[string]cobra.CompletionFunc{
		"parent": provider, "in-tree": provider, "below": provider,
		"class": words("", remote.ClassNames), "trait": words("", remote.TraitNames), "member-of": words("", aggregates),
	}
}

// aFile is what the form of a command calls a file or directory.
var aFile = lazyregexp.New(`FILE|DIR|ARCHIVE|DATA|PATH`)

// fileFlags are flags whose values are files, beside those whose name says so.
var fileFlags = []string{"cacert", "cert", "key", "config", "out", "save", "compare", "cpu-profile", "root", "audit"}

// Register gives the commands what the shell asks for. What is no file is never
// completed with files.
func Register(root *cobra.Command) {
	args, flags := argCompletions(), flagCompletions()
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), root.Name()+" ")
		if f := args[path]; f != nil {
			cmd.ValidArgsFunction = f
		} else if cmd.ValidArgsFunction == nil && !cmd.DisableFlagParsing && !aFile.MatchString(cmd.Use) {
			cmd.ValidArgsFunction = cobra.NoFileCompletions
		}
		set := func(f *pflag.Flag) {
			if _, there := cmd.GetFlagCompletionFunc(f.Name); there || f.Value.Type() == "bool" {
				return
			}
			complete := flags[f.Name]
			if complete == nil && (slices.Contains(fileFlags, f.Name) || strings.Contains(f.Name, "file") || strings.Contains(f.Name, "dir") ||
				strings.HasSuffix(f.Name, "-ca") || strings.HasSuffix(f.Name, "-cert") || strings.HasSuffix(f.Name, "-key") || strings.HasSuffix(f.Name, "-crl")) {
				return
			}
			if complete == nil {
				complete = cobra.NoFileCompletions
			}
			if err := cmd.RegisterFlagCompletionFunc(f.Name, complete); err != nil {
				panic(err) // it has none, and the flag is there
			}
		}
		cmd.LocalFlags().VisitAll(set)
		for _, below := range cmd.Commands() {
			visit(below)
		}
	}
	visit(root)
}

// Providers completes the arguments from the one at "from" to before
// the one at "to" (0: all that follow) with names of providers and a suffix.
func Providers(from, to int, suffix string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) < from || to > 0 && len(args) >= to || suffix != "" && strings.Contains(begun, suffix) {
			return nil, directive(suffix)
		}
		return words(suffix, remote.ProviderNames)(cmd, args, begun)
	}
}

// OneProvider completes the first argument only.
var OneProvider = Providers(0, 1, "")

func directive(suffix string) cobra.ShellCompDirective {
	if suffix != "" {
		return cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
	return cobra.ShellCompDirectiveNoFileComp
}

// words completes an argument with names that begin as it does, and a suffix. A
// shell has no use for an error, so that there are just no names when the cluster
// can't be asked.
func words(suffix string, ask remote.NameLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if cmdutil.ApplyEnvironment(cmd) != nil { // a completion runs no PersistentPreRunE
			return nil, directive(suffix)
		}
		s, err := remote.Connect(cmd)
		if err != nil {
			return nil, directive(suffix)
		}
		defer s.Close()
		ctx, cancel := context.WithTimeout(client.WithConsistency(cmd.Context(), wire.Stale), remote.CompletionTimeout)
		defer cancel()
		var found []cobra.Completion
		for _, name := range ask(ctx, s, args) {
			if strings.HasPrefix(name, begun) && !slices.Contains(args, name) && len(found) < remote.MaxCompletions {
				found = append(found, name+suffix)
			}
		}
		return found, directive(suffix)
	}
}

// first completes the first argument in one way and the others in another.
func first(one, others cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return one(cmd, args, begun)
		}
		return others(cmd, args, begun)
	}
}

// claimed completes PROVIDER:CLASS=AMOUNT: providers first, and after the colon
// the classes that the provider has.
func claimed(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	colon := strings.LastIndexByte(begun, ':')
	if colon < 0 {
		return words(":", remote.ProviderNames)(cmd, nil, begun)
	}
	provider, at := begun[:colon], max(colon, strings.LastIndexByte(begun, ','))+1
	return words("=", func(ctx context.Context, s *remote.Session, _ []string) []string {
		p, err := s.Provider(ctx, provider)
		if err != nil {
			return nil
		}
		var left []string
		for _, class := range slices.Sorted(maps.Keys(p.Inventories)) {
			if !strings.Contains(begun[:at], class+"=") {
				left = append(left, begun[:at]+class)
			}
		}
		return left
	})(cmd, nil, begun)
}

func members(ctx context.Context, s *remote.Session, _ []string) []string {
	c, err := s.Members(ctx)
	if err != nil {
		return nil
	}
	all := make([]string, len(c.Members))
	for i, m := range c.Members {
		all[i] = m.ID
	}
	return all
}

func aggregates(ctx context.Context, s *remote.Session, _ []string) []string {
	var all []string
	for a, err := range s.Aggregates(ctx, "") {
		if err != nil {
			break
		}
		all = append(all, cmp.Or(a.Name, a.UUID))
	}
	return all
}

// custom is those names only that users made.
func custom(all remote.NameLister) remote.NameLister {
	return func(ctx context.Context, s *remote.Session, args []string) []string {
		return slices.DeleteFunc(all(ctx, s, args), func(name string) bool { return !strings.HasPrefix(name, "CUSTOM_") })
	}
}

// has is what the provider has that the first argument names.
func has(part func(wire.Provider) []string) remote.NameLister {
	return func(ctx context.Context, s *remote.Session, args []string) []string {
		p, err := s.Provider(ctx, args[0])
		if err != nil {
			return nil
		}
		return part(p)
	}
}

func devicesOf(p wire.Provider) []string {
	var all []string
	for _, class := range slices.Sorted(maps.Keys(p.Resources)) {
		for _, d := range p.Resources[class] {
			all = append(all, class+":"+d.Identifier)
		}
	}
	return all
}

func aggregatesOf(p wire.Provider) []string {
	all := make([]string, len(p.Aggregates))
	for i, aggregate := range p.Aggregates {
		all[i] = cmp.Or(p.AggregateNames[aggregate], aggregate)
	}
	return all
}
