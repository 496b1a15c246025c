package session

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// maxAggregatesScanned limits how many aggregates are listed to find names.
const maxAggregatesScanned = 1000

// ChangeNames is like render.NamesIn, but also looks up the names of the aggregates that changes
// mention.
func (s *Session) ChangeNames(changes []wire.Change) map[string]string {
	names := render.NamesIn(changes, s.Names)
	if s.Client == nil { // an offline command
		return names
	}
	if !slices.ContainsFunc(changes, func(c wire.Change) bool { return c.Kind == "aggregate" && names[cmp.Or(c.After, c.Before)] == "" }) {
		return names
	}
	maps.Copy(names, s.AggregateNames())
	return names
}

// maxHoldersNamed limits the claims whose names LearnHolderNames looks up.
const maxHoldersNamed = 100

// LearnHolderNames adds to s.Names the first claims whose ids are among changes, as far as it can read them.
func (s *Session) LearnHolderNames(ctx context.Context, changes []wire.Change) {
	ctx, cancel := context.WithTimeout(ctx, lookup.Timeout)
	defer cancel()
	seen := map[string]bool{}
	for _, c := range changes {
		if c.Kind != "id" || seen[c.Consumer] || len(seen) == maxHoldersNamed {
			continue
		}
		seen[c.Consumer] = true
		if claim, err := s.Consumer(ctx, c.Consumer); err == nil && claim.Name != "" {
			s.Names[c.Consumer] = claim.Name
		}
	}
}

// AggregateNames maps the UUIDs of aggregates to their names, as far as it can read them.
func (s *Session) AggregateNames() map[string]string {
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), lookup.Timeout)
	defer cancel()
	names := map[string]string{}
	seen := 0
	for a, err := range s.Aggregates(ctx, "") {
		if seen++; err != nil || seen > maxAggregatesScanned {
			break // the remaining aggregates are shown by UUID
		}
		names[a.UUID] = a.Name
	}
	return names
}

// Show prints value as JSON or YAML if --output asks for it, and otherwise calls printText.
func (s *Session) Show(value any, printText func(out io.Writer) error) error {
	s.StopProgress()
	out := s.Cmd.OutOrStdout()
	switch s.Format {
	case "json":
		return render.JSON(out, value)
	case "yaml":
		return render.YAML(out, value)
	default:
		return printText(&render.Page{Writer: out, Wide: s.Wide || s.Format == "wide", Hints: s.WithConnectionInHints})
	}
}

// ShowResult prints the result of a mutation.
func (s *Session) ShowResult(result wire.Result, err error) error {
	if err != nil {
		return err
	}
	shown := render.WithoutDetails(result)
	return s.Show(shown, func(out io.Writer) error {
		var b strings.Builder
		if result.DryRun {
			b.WriteString(render.DryRunHeader(result) + "\n")
		}
		names := s.ChangeNames(result.Changes)
		for i := range shown.Changes {
			b.WriteString(render.ChangeLine(&shown.Changes[i], names) + "\n")
		}
		if result.MoreChanges > 0 {
			fmt.Fprintf(&b, "and %d more\n", result.MoreChanges)
		}
		b.WriteString(s.overclaimWarning(&result))
		b.WriteString(render.OutOfService(&result))
		b.WriteString(s.undoHint(&result))
		if result.DryRun {
			_, err := io.WriteString(out, b.String())
			return err
		}
		if result.Changes != nil && len(result.Changes) == 0 && !result.Replayed { // nil means that the changes are unknown
			b.WriteString("nothing changed: already up to date\n")
		}
		for _, created := range result.Created {
			b.WriteString("provider " + created + "\n")
		}
		replayNote := ""
		if result.Replayed {
			replayNote = ", already applied earlier"
		}
		request := ""
		if result.RequestID != "" { // a command that has only waited for jobs has no request ID
			request = ", request id " + result.RequestID
		}
		fmt.Fprintf(&b, "done at index %d, revision %d%s%s\n", result.Index, result.Revision, request, replayNote)
		_, err := io.WriteString(out, b.String())
		return err
	})
}
