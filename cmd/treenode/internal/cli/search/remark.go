package search

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// MaxRemarks limits the notes printed after a result.
	MaxRemarks = 3
	// maxNamesInHint limits the provider names in a suggested command.
	maxNamesInHint = 10
)

// PrintRemarks prints warnings about candidates that may not be what the user meant.
func PrintRemarks(out io.Writer, all []wire.Candidate) error {
	var lines []string
	for _, c := range all {
		lines = AppendApart(lines, c.Apart)
		for _, u := range c.Untaken {
			things := u.Class
			if strings.HasSuffix(things, "GPU") {
				things = "GPUs"
			}
			lines = appendOnce(lines, fmt.Sprintf("%s has %s, but the request includes none of its %s; add %s=1",
				u.Provider, strings.ReplaceAll(u.Traits, ",", "|"), things, u.Class))
		}
	}
	return render.Notes(out, lines)
}

// AppendApart appends a warning that a candidate may span several unmarked machines.
func AppendApart(lines []string, apart *wire.Apart) []string {
	if apart == nil {
		return lines
	}
	plural := "two"
	if n := len(apart.Branches); n > 2 {
		plural = render.Number(n)
	}
	return appendOnce(lines, fmt.Sprintf("no provider in %s is marked as a machine, so this result may span %s machines. To mark them: %s", apart.In, plural, MarkCommand(apart.Branches)))
}

func appendOnce(lines []string, line string) []string {
	if slices.Contains(lines, line) || len(lines) == MaxRemarks {
		return lines
	}
	return append(lines, line)
}

// MarkCommand returns the command that marks providers as machines.
func MarkCommand(names []string) string {
	var marked []string
	for i, name := range names {
		if i == maxNamesInHint {
			marked = append(marked, "…")
			break
		}
		marked = append(marked, name)
	}
	return phrase.ShellCommand("treenode trait add", append(marked, "COMPUTE_NODE"))
}
