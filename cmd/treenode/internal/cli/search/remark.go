package search

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// MaxRemarks is how many remarks follow an answer.
	MaxRemarks = 3
	// branchesMax is how many names a command that is proposed has.
	branchesMax = 10
)

// PrintRemarks says below answers what one should know of them.
func PrintRemarks(out io.Writer, all []wire.Candidate) error {
	var lines []string
	for _, c := range all {
		lines = AppendApart(lines, c.Apart)
		for _, u := range c.Untaken {
			things := u.Class
			if strings.HasSuffix(things, "GPU") {
				things = "GPUs"
			}
			lines = appendOnce(lines, fmt.Sprintf("%s has %s, but none of its %s is taken; add %s=1",
				u.Provider, strings.ReplaceAll(u.Traits, ",", "|"), things, u.Class))
		}
	}
	return render.Notes(out, lines)
}

// AppendApart adds that an answer may be one of several machines.
func AppendApart(lines []string, of *wire.Apart) []string {
	if of == nil {
		return lines
	}
	many := "two"
	if n := len(of.Branches); n > 2 {
		many = render.Number(n)
	}
	return appendOnce(lines, fmt.Sprintf("no machine is marked in %s, so this may be %s: %s", of.In, many, MarkCommand(of.Branches)))
}

func appendOnce(lines []string, line string) []string {
	if slices.Contains(lines, line) || len(lines) == MaxRemarks {
		return lines
	}
	return append(lines, line)
}

// MarkCommand marks providers as machines.
func MarkCommand(names []string) string {
	var marked []string
	for i, name := range names {
		if i == branchesMax {
			marked = append(marked, "…")
			break
		}
		marked = append(marked, name)
	}
	return render.ShellCommand("treenode trait add", append(marked, "COMPUTE_NODE"))
}
