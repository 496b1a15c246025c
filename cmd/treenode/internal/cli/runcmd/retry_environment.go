package runcmd

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/waiter"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file compares the environment of a retry with that of the first submission. Of that one, an ended order keeps only
// PATH, the programs' paths and the names of the variables.

// incidentalVariable matches the names that a shell, a terminal or this program sets, and that differ between logins.
var incidentalVariable = lazyregexp.New(`^(_.*|(OLD)?PWD|SHLVL|MAIL|BROWSER|TERMCAP|MOTD_SHOWN|LINES|COLUMNS|(COLOR)?TERM|(TERM|TMUX|VTE|LS|LC|XDG|TREENODE)_.*|LESS.*|.*ASKPASS)$`)

// environmentChanges returns clauses that describe how env differs from the environments of the orders.
func environmentChanges(orders []*waiter.Order, env []string) (clauses []string) {
	if names := lostVariables(orders, env); len(names) > 0 {
		clauses = append(clauses, "which lacks "+lookup.SomeOf(names))
	}
	if change := movedProgram(orders, env); change != "" {
		clauses = append(clauses, "in which "+change)
	}
	return clauses
}

// lostVariables returns the sorted names of the variables that some of the orders had, and env lacks.
func lostVariables(orders []*waiter.Order, env []string) (lost []string) {
	seen := map[string]bool{}
	for _, setting := range env {
		name, _, _ := strings.Cut(setting, "=")
		seen[name] = true
	}
	for _, o := range orders {
		for _, name := range o.Variables {
			if !seen[name] && !incidentalVariable.MatchString(name) {
				lost = append(lost, name)
			}
			seen[name] = true
		}
	}
	slices.Sort(lost)
	return lost
}

// movedProgram describes the first program of the orders that env finds at another path than their submission did,
// or returns "". It includes the Python that the submission's PATH finds now, which a job's script is likely to run.
func movedProgram(orders []*waiter.Order, env []string) string {
	seen := map[string]bool{}
	for _, o := range orders {
		first := *firstNeeds(o)
		key := fmt.Sprint(first) // the jobs of a sweep have the same
		if seen[key] {
			continue
		}
		seen[key] = true
		first.Programs = slices.Clone(first.Programs)
		first.Add("python3")
		for _, p := range first.Programs {
			now := submit.NeedsOf(string(p.Name), string(o.Job.Dir), env).Programs[0].Path
			if len(p.Path) > 0 && len(now) > 0 && !bytes.Equal(now, p.Path) {
				return fmt.Sprintf("%q is %s, not %s", p.Name, now, p.Path)
			}
		}
	}
	return ""
}

// firstNeeds returns the needs with which a job was submitted, before any retry.
func firstNeeds(o *waiter.Order) *submit.Needs { return cmp.Or(o.FirstNeeds, &o.Job.Needs) }
