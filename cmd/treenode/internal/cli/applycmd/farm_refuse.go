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

// refuse says what is wrong with a provider, and where it stands.
func (f *Farm) refuse(p *plant, err error) error {
	why := err.Error()
	e, ok := errors.AsType[*client.Error](err)
	if ok {
		why = e.Message
		if name := remote.QuotedName.FindStringSubmatch(why); name != nil && e.Code == wire.CodeInvalid && strings.Contains(why, "A-Z") {
			why += "; did you mean " + f.Session.SuggestTerm(name[1]) + "?"
		}
	}
	if e != nil {
		if class := ofClass.FindStringSubmatch(e.Field); class != nil {
			if at, there := p.Inventories[class[1]]; there {
				return cmdutil.Usagef("%w", at.Refuse("%s", why))
			}
		}
	}
	return cmdutil.Usagef("%w", p.at.Refuse("%s: %s", p.Name, why))
}

// ofClass is the class that the field of an error is about.
var ofClass = lazyregexp.New(`^inventories\.([A-Z0-9_]+)`)

// where is the place in the file of a provider, by its UUID.
func (f *Farm) where(id string) string {
	for _, p := range f.Providers {
		if at, ok := errors.AsType[*input.Error](p.at.Refuse("")); ok && p.id == id {
			return fmt.Sprintf("%s:%d", at.File, at.Line)
		}
	}
	return ""
}

// unquoted refuses a new name within a word processor's quotes.
func (f *Farm) unquoted(p *plant, name string) error {
	if !strings.HasPrefix(name, "“") || !strings.HasSuffix(name, "”") {
		return nil
	}
	return cmdutil.Usagef("%w", p.at.Refuse("the quotes around %s are a word processor's, and would be part of the name: write %q", name, strings.Trim(name, "“”")))
}
