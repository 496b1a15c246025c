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

// This file compares the environment of a retry with what the old orders still know of theirs.

// incidentalVariable matches the names that a shell, a terminal or this program sets, and that differ between logins.
var incidentalVariable = lazyregexp.New(`^(_.*|(OLD)?PWD|SHLVL|MAIL|MOTD_SHOWN|LINES|COLUMNS|(COLOR)?TERM|(TERM|TMUX|VTE|LS|LC|XDG|TREENODE)_.*|LESS.*|.*ASKPASS)$`)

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

// movedProgram describes the first program of the orders that env finds at another path, or returns "".
func movedProgram(orders []*waiter.Order, env []string) string {
	seen := map[[3]string]bool{}
	for _, o := range orders {
		for _, p := range o.Job.Needs.Programs {
			name, before, dir := string(p.Name), string(p.Path), string(o.Job.Dir)
			key := [3]string{name, before, dir}
			if before == "" || seen[key] {
				continue
			}
			seen[key] = true
			if now := string(submit.NeedsOf(name, dir, env).Programs[0].Path); now != "" && now != before {
				return fmt.Sprintf("%q is %s, not %s", name, now, before)
			}
		}
	}
	return ""
}
