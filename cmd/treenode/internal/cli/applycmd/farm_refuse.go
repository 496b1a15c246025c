package applycmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// providerError returns a usage error about a provider, with its position in the file.
func (f *Farm) providerError(p *providerSpec, err error) error {
	why := err.Error()
	e, ok := errors.AsType[*client.Error](err)
	if ok {
		why = e.Message
		if name := remote.QuotedName.FindStringSubmatch(why); name != nil && e.Code == wire.CodeInvalid && strings.Contains(why, "A-Z") {
			why += "; did you mean " + f.Session.SuggestTerm(name[1]) + "?"
		}
	}
	if e != nil {
		if class := inventoryField.FindStringSubmatch(e.Field); class != nil {
			if at, exists := p.Inventories[class[1]]; exists {
				return cmdutil.Usagef("%w", at.Refuse("%s", why))
			}
		}
	}
	return cmdutil.Usagef("%w", p.source.Refuse("%s: %s", p.Name, why))
}

// inventoryField captures the class in an error's field path.
var inventoryField = lazyregexp.New(`^inventories\.([A-Z0-9_]+)`)

// locate returns the file position of the provider with the given UUID.
func (f *Farm) locate(id string) string {
	for _, p := range f.Providers {
		if at, ok := errors.AsType[*input.Error](p.source.Refuse("")); ok && p.id == id {
			return fmt.Sprintf("%s:%d", at.File, at.Line)
		}
	}
	return ""
}

// checkCurlyQuotes rejects a new name that is enclosed in typographic quotes.
func (f *Farm) checkCurlyQuotes(p *providerSpec, name string) error {
	if !strings.HasPrefix(name, "“") || !strings.HasSuffix(name, "”") {
		return nil
	}
	return cmdutil.Usagef("%w", p.source.Refuse("the quotes around %s are a word processor's, and would be part of the name: write %q", name, strings.Trim(name, "“”")))
}
