package remote

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// AdviceTimeout bounds the search for names after an error.
const AdviceTimeout = 2 * time.Second

// QuotedName is a name in an error of the server.
var QuotedName = lazyregexp.New(`"([^"]+)"`)

// advice is a line that says how to go on after a refusal; empty if nobody knows. It
// only proposes: what was named wrongly is never guessed.
func (s *Session) advice(e *client.WireError) string {
	if strings.Contains(e.Message, "did you mean") {
		return "" // the server has proposed something
	}
	about := func(words string) string { return render.ShellCommand(words, []string{s.nameOf(e.Provider)}) }
	named := ""
	if found := QuotedName.FindStringSubmatch(e.Message); found != nil {
		named = found[1]
	}
	changes := s.Cmd.Flags().Lookup("request-id") != nil
	switch e.Code {
	case wire.CodeProviderNotFound:
		return s.Suggest(e.Provider, ProviderNames)
	case wire.CodeClassNotFound:
		if other := cmdutil.ClassAliases[strings.ToUpper(named)]; other != "" {
			return "Did you mean " + other + "?"
		}
		return s.meantOrNew(named, ClassNames, "class", changes)
	case wire.CodeTraitNotFound:
		return s.meantOrNew(named, TraitNames, "trait", changes)
	case wire.CodeInvalid:
		if strings.Contains(e.Message, "CUSTOM_[") {
			return "Did you mean " + customName(named) + "?"
		}
		if name, ok := s.unknownConsumer(e); ok {
			return cmp.Or(s.Suggest(name, ConsumerNames), "To see them all: treenode claim list")
		}
		if strings.HasPrefix(e.Message, "there is no field") && s.Cmd.Flags().Lookup("file") == nil { // this command wrote it
			return "The node that answered has an older program than this one, which can't do that yet."
		}
	case wire.CodeChangesGone:
		return "Without --after it begins with now. What was: treenode history NAME"
	case wire.CodeManagedByNova:
		return "Tell Nova, whose schedulers then pass over it:\n  " + about("openstack compute service set --disable --disable-reason REASON") + " nova-compute"
	case wire.CodeProviderHasChild:
		if s.Cmd.Flags().Lookup("subtree") != nil {
			return "To remove them too, add --subtree."
		}
	case wire.CodeProviderInUse, wire.CodeInventoryInUse:
		if e.Provider != "" && s.Cmd.CommandPath() == "treenode provider remove" {
			name := render.ShellQuote(s.Cmd.Flags().Arg(0))
			return "To retire it, have it emptied first, and then remove it:\n  treenode drain " + name + "\n  treenode provider remove " + name + " --subtree"
		}
		if e.Provider != "" {
			return "Who uses it: " + about("treenode claim list")
		}
	case wire.CodeClassInUse, wire.CodeTraitInUse:
		if args := s.Cmd.Flags().Args(); s.Cmd.Name() == "delete" && len(args) == 1 {
			return "Who has it: treenode provider list --" + s.Cmd.Parent().Name() + " " + render.ShellQuote(args[0])
		}
	case wire.CodeCapacityExceeded:
		if e.Provider != "" {
			return "What is left: " + about("treenode inventory list")
		}
	case wire.CodeLimitExceeded:
		if l := e.Limit; l != nil && len(l.Holders) > 0 {
			return "Who holds it: treenode claim list --project " + render.ShellQuote(l.Project) + " --class " + l.ResourceClass
		}
	case wire.CodeDuplicateName:
		if e.Consumer != "" {
			return "What it holds: " + render.ShellCommand("treenode claim show", []string{named})
		}
	default: // what the refusal says is enough
	}
	return ""
}

// unknownConsumer is the name that a refusal is about, if it is about one that no consumer has.
func (s *Session) unknownConsumer(e *client.WireError) (name string, ok bool) {
	found := QuotedName.FindStringSubmatch(e.Message)
	if found == nil || e.Code != wire.CodeInvalid || !strings.HasSuffix(e.Message, "is not a UUID") || !strings.HasPrefix(s.Cmd.CommandPath(), "treenode claim ") {
		return "", false
	}
	return found[1], true
}

// Suggest proposes names that are near to one that isn't there.
func (s *Session) Suggest(word string, ask NameLister) string {
	ctx, cancel := context.WithTimeout(client.WithConsistency(s.Cmd.Context(), wire.Stale), AdviceTimeout)
	defer cancel()
	text := cmdutil.DidYouMean(cmdutil.Nearest(word, ask(ctx, s, nil)))
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// SuggestTerm is the class or trait that a word may have meant: one that there is, or one that
// users make.
func (s *Session) SuggestTerm(word string) string {
	ctx, cancel := context.WithTimeout(client.WithConsistency(s.Cmd.Context(), wire.Stale), AdviceTimeout)
	defer cancel()
	upper := strings.ToUpper(word)
	if slices.Contains(ClassNames(ctx, s, nil), upper) || slices.Contains(TraitNames(ctx, s, nil), upper) {
		return upper
	}
	return customName(word)
}

// meantOrNew also says how to create a class or trait, where a change needs it.
func (s *Session) meantOrNew(word string, ask NameLister, what string, changes bool) string {
	if near := s.Suggest(word, ask); near != "" || word == "" || !changes || s.Cmd.Name() == "delete" {
		return near
	}
	return "If it is a new one, create it first: treenode " + what + " create " + customName(word)
}

var notInNames = lazyregexp.New(`[^A-Z0-9_]+`)

// customName is a name as one that users make has to be.
func customName(name string) string {
	return "CUSTOM_" + notInNames.ReplaceAllString(strings.TrimPrefix(strings.ToUpper(name), "CUSTOM_"), "_")
}
