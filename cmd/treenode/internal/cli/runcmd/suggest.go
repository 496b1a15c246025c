package runcmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds other machines to suggest to a waiting job.

const (
	// suggestTimeout limits the search for other machines, which is only a hint.
	suggestTimeout = 2 * time.Second
	// maxSuggested is how many machines the hint names.
	maxSuggested = 5
)

// attachCommand returns the command line that is equivalent to a "treenode run" command, but uses any machine. typedFlags
// are the words between the program's name and the command.
func attachCommand(typedFlags, command []string) string {
	words := []string{"treenode", "submit", "--" + attachFlag}
	run := slices.Index(typedFlags, "run")
	for i := 0; i < len(typedFlags); i++ {
		switch word := typedFlags[i]; {
		case word == "--below":
			i++
		case i != run && word != "--" && !strings.HasPrefix(word, "--below="):
			words = append(words, word)
		}
	}
	words = slices.Concat(words, []string{"--"}, command)
	for i, word := range words {
		words[i] = phrase.ShellQuote(word)
	}
	return strings.Join(words, " ")
}

// machinesWithCapacity returns a few machines outside q.Below on which q fits without reserved GPUs. It
// returns none if the caller may not read providers, or the search fails.
func machinesWithCapacity(ctx context.Context, s *session.Session, q wire.Question) []string {
	ctx, cancel := context.WithTimeout(ctx, suggestTimeout)
	defer cancel()
	q.Avoid = slices.Clone(q.Avoid)
	for {
		names := findMachines(ctx, s, q)
		if len(names) == 0 {
			return nil
		}
		status, err := s.Status(ctx, client.StatusFilter{Hosts: names})
		if err != nil && !client.IsRejected(err) { // a caller who may not read it still gets the hint
			return nil
		}
		avoided := len(q.Avoid)
		for _, host := range status.Hosts {
			for _, g := range host.GPUs {
				if g.State == wire.GPUReserved && !slices.Contains(q.Avoid, g.Provider) {
					q.Avoid = append(q.Avoid, g.Provider)
				}
			}
		}
		if len(q.Avoid) == avoided {
			return names
		}
	}
}

// findMachines returns a few machines outside q.Below on which q fits.
func findMachines(ctx context.Context, s *session.Session, q wire.Question) []string {
	below := q.Below
	q.Below = ""
	q.Prefer = "spread" // with a preference, the first candidates are on different machines
	q.Limit = maxSuggested + 1
	found, err := s.Client.Find(ctx, q)
	if err != nil {
		return nil
	}
	var names []string
	for _, candidate := range found.Candidates {
		name := otherMachineOf(ctx, s, candidate, below)
		if name != "" && !slices.Contains(names, name) && len(names) < maxSuggested {
			names = append(names, name)
		}
	}
	return names
}

// otherMachineOf returns the name of a candidate's machine, or "" if it is in the subtree of
// below, or can't be read.
func otherMachineOf(ctx context.Context, s *session.Session, candidate wire.Candidate, below string) string {
	root := ""
	for _, a := range candidate.Allocations {
		marked, top := "", ""
		for id := a.Provider; id != ""; {
			p, err := s.Provider(ctx, id)
			if err != nil || p.UUID == below || p.Name == below {
				return ""
			}
			if machinemark.IsMarked(func(name string) bool { return slices.Contains(p.Traits, name) }) {
				marked = p.Name
			}
			id, top = p.Parent, p.Name
		}
		if marked != "" {
			return marked
		}
		if root == "" || devicelock.HasGPU(a.Resources) {
			root = top
		}
	}
	return root
}
