package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// adviceTimeout bounds the search for names after an error.
const adviceTimeout = 2 * time.Second

// inQuotes is a name in an error of the server.
var inQuotes = lazyregexp.New(`"([^"]+)"`)

// otherClasses are what resource classes are called in talk.
var otherClasses = map[string]string{
	"CPU": "VCPU", "CPUS": "VCPU", "VCPUS": "VCPU", "CORE": "VCPU", "CORES": "VCPU", "GPU": "PGPU", "GPUS": "PGPU",
	"RAM": "MEMORY_MB", "MEM": "MEMORY_MB", "MEMORY": "MEMORY_MB", "DISK": "DISK_GB", "STORAGE": "DISK_GB",
}

// amountError tells what is wrong with an amount; where its class is none, that first.
func amountError(class string, err error) error {
	if other := otherClass(class); other != "" {
		return usage("there is no resource class %s%s", class, other)
	}
	return usage("%w", err)
}

// otherClass asks whether another class was meant.
func otherClass(class string) string {
	if other := otherClasses[strings.ToUpper(class)]; other != "" {
		return "; did you mean " + other + "?"
	}
	if upper := strings.ToUpper(class); upper != class {
		return "; did you mean " + upper + "?"
	}
	return ""
}

// advice is a line that says how to go on after a refusal; empty if nobody knows. It
// only proposes: what was named wrongly is never guessed.
func (s *session) advice(e *client.WireError) string {
	if strings.Contains(e.Message, "did you mean") {
		return "" // the server has proposed something
	}
	about := func(words string) string { return command(words, []string{s.nameOf(e.Provider)}) }
	named := ""
	if found := inQuotes.FindStringSubmatch(e.Message); found != nil {
		named = found[1]
	}
	changes := s.cmd.Flags().Lookup("request-id") != nil
	switch e.Code {
	case wire.CodeProviderNotFound:
		return s.meant(e.Provider, providerNames)
	case wire.CodeClassNotFound:
		if other := otherClasses[strings.ToUpper(named)]; other != "" {
			return "Did you mean " + other + "?"
		}
		return s.meantOrNew(named, classes, "class", changes)
	case wire.CodeTraitNotFound:
		return s.meantOrNew(named, traits, "trait", changes)
	case wire.CodeInvalid:
		if strings.Contains(e.Message, "CUSTOM_[") {
			return "Did you mean " + customName(named) + "?"
		}
		if name, ok := s.unknownConsumer(e); ok {
			return cmp.Or(s.meant(name, consumers), "To see them all: treenode claim list")
		}
		if strings.HasPrefix(e.Message, "there is no field") && s.cmd.Flags().Lookup("file") == nil { // this command wrote it
			return "The node that answered has an older program than this one, which can't do that yet."
		}
	case wire.CodeChangesGone:
		return "Without --after it begins with now. What was: treenode history NAME"
	case wire.CodeManagedByNova:
		return "Tell Nova, whose schedulers then pass over it:\n  " + about("openstack compute service set --disable --disable-reason REASON") + " nova-compute"
	case wire.CodeProviderHasChild:
		if s.cmd.Flags().Lookup("subtree") != nil {
			return "To remove them too, add --subtree."
		}
	case wire.CodeProviderInUse, wire.CodeInventoryInUse:
		if e.Provider != "" && s.cmd.CommandPath() == "treenode provider remove" {
			name := quoted(s.cmd.Flags().Arg(0))
			return "To retire it, have it emptied first, and then remove it:\n  treenode drain " + name + "\n  treenode provider remove " + name + " --subtree"
		}
		if e.Provider != "" {
			return "Who uses it: " + about("treenode claim list")
		}
	case wire.CodeClassInUse, wire.CodeTraitInUse:
		if args := s.cmd.Flags().Args(); s.cmd.Name() == "delete" && len(args) == 1 {
			return "Who has it: treenode provider list --" + s.cmd.Parent().Name() + " " + quoted(args[0])
		}
	case wire.CodeCapacityExceeded:
		if e.Provider != "" {
			return "What is left: " + about("treenode inventory list")
		}
	case wire.CodeLimitExceeded:
		if l := e.Limit; l != nil && len(l.Holders) > 0 {
			return "Who holds it: treenode claim list --project " + quoted(l.Project) + " --class " + l.ResourceClass
		}
	case wire.CodeDuplicateName:
		if e.Consumer != "" {
			return "What it holds: " + command("treenode claim show", []string{named})
		}
	default: // what the refusal says is enough
	}
	return ""
}

// unknownConsumer is the name that a refusal is about, if it is about one that no consumer has.
func (s *session) unknownConsumer(e *client.WireError) (name string, ok bool) {
	found := inQuotes.FindStringSubmatch(e.Message)
	if found == nil || e.Code != wire.CodeInvalid || !strings.HasSuffix(e.Message, "is not a UUID") || !strings.HasPrefix(s.cmd.CommandPath(), "treenode claim ") {
		return "", false
	}
	return found[1], true
}

// meant proposes names that are near to one that isn't there.
func (s *session) meant(word string, ask names) string {
	ctx, cancel := context.WithTimeout(client.WithConsistency(s.cmd.Context(), wire.Stale), adviceTimeout)
	defer cancel()
	text := didYouMean(nearest(word, ask(ctx, s, nil)))
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// termFor is the class or trait that a word may have meant: one that there is, or one that
// users make.
func (s *session) termFor(word string) string {
	ctx, cancel := context.WithTimeout(client.WithConsistency(s.cmd.Context(), wire.Stale), adviceTimeout)
	defer cancel()
	upper := strings.ToUpper(word)
	if slices.Contains(classes(ctx, s, nil), upper) || slices.Contains(traits(ctx, s, nil), upper) {
		return upper
	}
	return customName(word)
}

// meantOrNew also says how to create a class or trait, where a change needs it.
func (s *session) meantOrNew(word string, ask names, what string, changes bool) string {
	if near := s.meant(word, ask); near != "" || word == "" || !changes || s.cmd.Name() == "delete" {
		return near
	}
	return "If it is a new one, create it first: treenode " + what + " create " + customName(word)
}

var notInNames = lazyregexp.New(`[^A-Z0-9_]+`)

// customName is a name as one that users make has to be.
func customName(name string) string {
	return "CUSTOM_" + notInNames.ReplaceAllString(strings.TrimPrefix(strings.ToUpper(name), "CUSTOM_"), "_")
}
