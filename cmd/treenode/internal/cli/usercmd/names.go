package usercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxClaimsNamed limits the inherited claims that a note names.
const maxClaimsNamed = 10

// notesOnAdding returns what the caller of "user add" may not expect. user is nil for a new one.
func notesOnAdding(ctx context.Context, s *session.Session, o addOptions, user *client.User, users []client.User) []string {
	if user != nil {
		others := slices.DeleteFunc(tokenNames(user), func(name string) bool { return name == o.TokenName })
		notes := alikeWarning("token", o.TokenName, others)
		if len(others) > 0 {
			notes = append(notes, fmt.Sprintf("The other tokens of %s stay valid: %s.", o.Name, strings.Join(others, ", ")))
		}
		return notes
	}
	inherited := inheritance(ctx, s, o.Name)
	ctx, cancel := context.WithTimeout(ctx, lookup.Timeout)
	defer cancel()
	return slices.Concat(inherited, userWarnings(ctx, s, o.Name, users), projectWarnings(ctx, s, o.Project, users))
}

// userWarnings compares a new user's name with those that have tokens, claims or limits.
func userWarnings(ctx context.Context, s *session.Session, name string, users []client.User) []string {
	var known []string
	for i := range users {
		known = append(known, users[i].Name)
	}
	limits, _ := s.UserLimits(ctx, "") // inheritance reports a failure
	for _, l := range limits {
		known = append(known, l.User)
	}
	return alikeWarning("user", name, append(known, lookup.OwnerNames(wire.ByUser)(ctx, s.Client, nil)...))
}

// projectWarnings compares a project with those that have users, claims or limits. It may be empty.
func projectWarnings(ctx context.Context, s *session.Session, project string, users []client.User) []string {
	if project == "" {
		return nil
	}
	var known []string
	for i := range users {
		known = append(known, users[i].Project)
	}
	warnings := alikeWarning("project", project, append(known, lookup.OwnerNames(wire.ByProject)(ctx, s.Client, nil)...))
	if plain := confusable.NormalizeName(project); warnings == nil && plain != project {
		return []string{fmt.Sprintf("warning: the project %+q has leading or trailing spaces, or characters that are hard to see or type; it is not the same as %+q", project, plain)}
	}
	return warnings
}

func alikeWarning(kind, name string, known []string) []string {
	if other, found := confusable.FindSimilar(name, known); found {
		return []string{"warning: " + confusable.Describe(kind, name, other)}
	}
	return nil
}

// inheritance describes the claims and limits that a name already has, as that of a removed user may.
func inheritance(ctx context.Context, s *session.Session, name string) (notes []string) {
	page, err := s.ConsumersOfPage(ctx, client.ConsumerFilter{User: name}, maxClaimsNamed, "")
	var limits []wire.UserLimit
	if err == nil {
		limits, err = s.UserLimits(ctx, name)
	}
	if len(page.Consumers) > 0 {
		var claims []string
		for i := range page.Consumers {
			claims = append(claims, treeview.Printable(cmp.Or(page.Consumers[i].Name, page.Consumers[i].UUID)))
		}
		if page.Next != "" {
			claims = append(claims, "and more")
		}
		notes = append(notes, fmt.Sprintf("warning: %s inherits the claims that were made under this name: %s\nTo see them: %s",
			name, strings.Join(claims, ", "), s.WithConnection("treenode claim list --user "+phrase.ShellQuote(name))))
	}
	var own []string
	for _, l := range limits {
		switch {
		case l.Default || l.User != name:
		case render.IsTimeLimit(l.ResourceClass):
			own = append(own, l.ResourceClass+"="+render.Duration(time.Duration(l.Limit)*time.Second))
		default:
			own = append(own, l.ResourceClass+"="+render.Number(l.Limit))
		}
	}
	if len(own) > 0 {
		notes = append(notes, fmt.Sprintf("warning: %s inherits the limits that were set for this name: %s", name, strings.Join(own, ", ")))
	}
	if err != nil {
		notes = append(notes, fmt.Sprintf("warning: %s inherits any claims and limits of this name, which could not be listed (%s)", name, client.CodeOf(err)))
	}
	return notes
}

func printNotes(s *session.Session, notes []string) {
	for _, text := range notes {
		note(s, "%s", text)
	}
}
