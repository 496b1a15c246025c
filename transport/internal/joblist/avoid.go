package joblist

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/wire"
)

// This file lists what jobs avoid; streak.go has the rule.

const (
	// maxAvoided limits the avoided providers of one job name, so that they fit into a wire.Question together with the
	// machines that a job excludes.
	maxAvoided = 32
	// maxNamed limits the providers or jobs that a reason names.
	maxNamed = 3
)

// Avoidances are the providers that the jobs of some names avoid.
type Avoidances map[label][]wire.JobAvoidance

// Avoidances returns the providers to avoid for each name among the given jobs. The result is derived from ended jobs,
// which are private, so it considers only the jobs for which private returns true.
func (src *Source) Avoidances(entries []Entry, private func(*tree.Job) bool) Avoidances {
	attempts := src.failingNames(entries, private)
	if len(attempts) == 0 {
		return nil
	}
	src.each(func(e *Entry) {
		name := label{e.Person(), e.Name}
		if _, wanted := attempts[name]; wanted && e.Started != 0 && !e.OutOfTouch && private(e.Job) {
			if !e.Dismissed || e.State != tree.JobFailed {
				attempts[name] = append(attempts[name], src.attemptOf(e))
			}
		}
	})
	all := Avoidances{}
	for name := range attempts {
		machines, gpus := findAvoided(attempts[name], src.Now)
		avoided := slices.Concat(src.showStreaks(name, machines), src.showStreaks(name, gpus))
		all[name] = avoided[:min(len(avoided), maxAvoided)]
	}
	return all
}

// failingNames returns an empty list for each name of the given jobs that has had a recent failure. Most listings have no
// such name, so the rest of the work can be skipped.
func (src *Source) failingNames(entries []Entry, private func(*tree.Job) bool) map[label][]attempt {
	listed := map[label]bool{}
	for i := range entries {
		if e := &entries[i]; e.Name != "" && private(e.Job) {
			listed[label{e.Person(), e.Name}] = true
		}
	}
	if len(listed) == 0 {
		return nil
	}
	failing := map[label][]attempt{}
	for j := range src.State.Jobs() {
		if j.State != tree.JobFailed || j.Ended < src.Now-maxAvoidance {
			continue
		}
		if name := (label{cmp.Or(j.User, j.Login), j.Name}); listed[name] {
			failing[name] = nil
		}
	}
	return failing
}

func (src *Source) attemptOf(e *Entry) attempt {
	a := attempt{machine: e.Machine, state: e.State, started: e.Started, ended: src.Now}
	if e.State.Ended() {
		a.ended = e.ended()
	}
	gpus := e.Fields.Get(tree.FieldGPUs)
	if gpus == "" && e.State == tree.JobRunning { // a job of "treenode run" has no record before its end
		gpus = src.State.GPUNames(e.Consumer)
	}
	if gpus != "" {
		a.gpus = strings.Split(gpus, ",")
	}
	return a
}

// showStreaks leaves out the providers that have been removed or renamed.
func (src *Source) showStreaks(name label, all streaks) (shown []wire.JobAvoidance) {
	for _, place := range slices.Sorted(maps.Keys(all)) {
		if p, exists := src.State.Find(tree.ByName(place)); exists {
			s := all[place]
			shown = append(shown, wire.JobAvoidance{
				Name: name.text, User: name.person, Provider: p.UUID().String(), ProviderName: place,
				Failures: int64(s.failures), Until: treetime.UTC(s.until()),
			})
		}
	}
	return shown
}

// List returns all avoidances, by user and name.
func (a Avoidances) List() (list []wire.JobAvoidance) {
	byLabel := func(x, y label) int { return cmp.Or(cmp.Compare(x.person, y.person), cmp.Compare(x.text, y.text)) }
	for _, name := range slices.SortedFunc(maps.Keys(a), byLabel) {
		list = append(list, a[name]...)
	}
	return list
}

// Explain appends the providers that a submitted job avoids to the reason why it waits in the queue.
func (a Avoidances) Explain(e *Entry, reason string) string {
	avoided := a[label{e.Person(), e.Name}]
	if len(avoided) == 0 || !e.Recorded {
		return reason
	}
	names := make([]string, len(avoided))
	for i := range avoided {
		names[i] = avoided[i].ProviderName
	}
	return fmt.Sprintf("%s; if it can, it avoids %s, where jobs of its name keep failing", reason, someOf(names))
}

// someOf joins the first texts, and counts the others.
func someOf(texts []string) string {
	if len(texts) <= maxNamed {
		return strings.Join(texts, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(texts[:maxNamed], ", "), len(texts)-maxNamed)
}
