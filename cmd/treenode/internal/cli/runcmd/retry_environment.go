package runcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/waiter"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file compares the environment of a retry with that of the first submission. Of that one, an ended order keeps only
// PATH and the names of the variables.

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

// movedProgram describes the first program of the orders that env finds at another path than their submission would,
// or returns "". It includes Python, which a job's script is likely to run.
func movedProgram(orders []*waiter.Order, env []string) string {
	seen := map[[3]string]bool{}
	for _, o := range orders {
		var names []string
		for _, p := range o.Job.Needs.Programs {
			names = append(names, string(p.Name))
		}
		dir, firstEnv := string(o.Job.Dir), []string{"PATH=" + string(firstSearchPath(o))}
		for _, name := range append(names, "python3") {
			key := [3]string{name, dir, firstEnv[0]}
			if seen[key] {
				continue
			}
			seen[key] = true
			before := string(submit.NeedsOf(name, dir, firstEnv).Programs[0].Path)
			now := string(submit.NeedsOf(name, dir, env).Programs[0].Path)
			if before != "" && now != "" && now != before {
				return fmt.Sprintf("%q is %s, not %s", name, now, before)
			}
		}
	}
	return ""
}

// firstSearchPath returns the PATH with which a job was submitted, before any retry.
func firstSearchPath(o *waiter.Order) []byte {
	if o.FirstSearchPath != nil {
		return o.FirstSearchPath
	}
	return o.Job.Needs.SearchPath
}
